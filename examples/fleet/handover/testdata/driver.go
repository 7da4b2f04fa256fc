package main

import _ "github.com/jackc/pgx/v5/stdlib" // for the test server, whose module has no database driver
