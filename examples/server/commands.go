package main

import (
	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

func dataDir() string { return web.DataDir("KVD_DATA", "kvd-data") }

// upgradeCommand returns "kvd upgrade": the library's commands with kvd's own login. They read the URL and the
// credentials from the server's data directory (see dataDir), unless --endpoint and --token-file override
// them.
func upgradeCommand() *cobra.Command {
	data := dataDir()
	endpoints := web.Endpoints(data)
	if endpoints == nil {
		endpoints = []string{"http://127.0.0.1:8092"}
	}

	return upgradecmd.New(upgradecmd.Config{
		Product:   "kvd",
		Endpoints: endpoints,
		EnvPrefix: "KVD_",
		Connect:   web.Connect(data, "KVD_DATA"),
	})
}
