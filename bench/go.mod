module github.com/leaderlast/leaderlast/bench

go 1.27.0

require (
	github.com/cloudflare/tableflip v1.2.3
	github.com/hashicorp/go-hclog v1.6.3
	github.com/leaderlast/leaderlast v0.0.0
	github.com/minio/selfupdate v0.6.0
	golang.org/x/sys v0.51.0
)

require (
	aead.dev/minisign v0.3.0 // indirect
	github.com/fatih/color v1.13.0 // indirect
	github.com/google/go-cmp v0.7.0 // indirect
	github.com/kballard/go-shellquote v0.0.0-20180428030007-95032a82bc51 // indirect
	github.com/mattn/go-colorable v0.1.12 // indirect
	github.com/mattn/go-isatty v0.0.14 // indirect
	github.com/moby/sys/mountinfo v0.8.1 // indirect
	github.com/spf13/afero v1.16.1 // indirect
	github.com/syndtr/gocapability v0.0.0-20200815063812-42c35b437635 // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/mod v0.44.0 // indirect
	golang.org/x/text v0.45.0 // indirect
)

replace github.com/leaderlast/leaderlast => ../
