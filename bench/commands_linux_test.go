package bench

import (
	"archive/zip"
	"compress/gzip"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
)

// BenchmarkCommands times the commands that handle a release, with a small and a large binary. Those that need a server
// call a standalone one through its socket.
func BenchmarkCommands(b *testing.B) {
	w := newWorkplace(b)
	w.serve()

	b.Run("20MB", func(b *testing.B) {
		r := &releaseCommands{workplace: w, binary: w.writeRelease(b, "dist", 20e6), runs: 3}
		defer w.remove(b, "dist", "archives")
		r.measureUsualForms(b)

		// These would take another minute with the large binary.
		measure(b, "stage-tar.gz", r.stageTar)
		measure(b, "publish-two-platforms", r.publishTwoPlatforms)
	})
	b.Run("500MB", func(b *testing.B) {
		r := &releaseCommands{workplace: w, binary: w.writeRelease(b, "dist", 500e6), runs: 1}
		defer w.remove(b, "dist", "archives")
		r.measureUsualForms(b)
	})
}

// releaseCommands makes the comparisons for the release in the directory dist. Both sides write to the directory out.
type releaseCommands struct {
	*workplace
	binary string // the only file in dist
	runs   int
}

// measureUsualForms measures the commands with zip archives for one platform.
func (r *releaseCommands) measureUsualForms(b *testing.B) {
	measure(b, "pack", r.pack)
	measure(b, "pack-stored", r.packStored)
	measure(b, "publish", r.publish)
	measure(b, "check", func(b *testing.B) comparison { return r.preview(b, "check") })
	measure(b, "plan", func(b *testing.B) comparison { return r.preview(b, "plan") })
	measure(b, "stage", r.stage)
	measure(b, "stage-stored", r.stageStored)
}

// packTo packs and signs the release as the file name.
func (r *releaseCommands) packTo(b *testing.B, name string, flags ...string) {
	must(b, os.MkdirAll(filepath.Dir(r.Path(name)), 0o755))
	args := []string{"pack", "--key", "release.key", "--version", versions[1], "--counter", "2", "--out", name, "dist"}
	r.run(b, slices.Concat(args, flags)...)
}

// archive returns the path of an archive of the release, which the first call for name packs with flags.
func (r *releaseCommands) archive(b *testing.B, name string, flags ...string) string {
	path := r.Path(filepath.Join("archives", name))
	if _, err := os.Stat(path); err != nil {
		r.packTo(b, path, flags...)
	}
	return path
}

// compressing compares operation with compressing each of binaries once.
func (r *releaseCommands) compressing(b *testing.B, operation func(), binaries ...string) comparison {
	return comparison{
		runs:      r.runs,
		operation: operation,
		floorName: "compress, hash and write once",
		floor: func() {
			r.startOnly(b)
			for i, binary := range binaries {
				compressOnce(b, r.Path(fmt.Sprint("out/floor", i)), open(b, binary))
			}
		},
		reset: func() { r.remove(b, "out") },
	}
}

func (r *releaseCommands) pack(b *testing.B) comparison {
	return r.compressing(b, func() { r.packTo(b, "out/hello.zip") }, r.binary)
}

func (r *releaseCommands) packStored(b *testing.B) comparison {
	return comparison{
		runs:      r.runs,
		operation: func() { r.packTo(b, "out/hello.zip", "--stored") },
		floorName: "hash and write once",
		floor: func() {
			r.startOnly(b)
			writeOnce(b, r.Path("out/floor"), open(b, r.binary))
		},
		reset: func() { r.remove(b, "out") },
	}
}

func (r *releaseCommands) publishNew(b *testing.B) {
	r.run(b, "publish", "dist", "--key", "release.key", "--version", versions[1], "--new", "--to", "out/feed", "--yes")
}

func (r *releaseCommands) publish(b *testing.B) comparison {
	return r.compressing(b, func() { r.publishNew(b) }, r.binary)
}

// publishTwoPlatforms adds a copy of the binary whose header names another architecture.
func (r *releaseCommands) publishTwoPlatforms(b *testing.B) comparison {
	other := r.Path(filepath.Join("dist", "bin", runtime.GOOS, "riscv64", "hello"))
	b.Cleanup(func() { r.remove(b, filepath.Dir(other)) })
	must(b, writeFile(other, open(b, r.binary)))

	const machineAt = 18 // the offset of e_machine in an ELF header
	file, err := os.OpenFile(other, os.O_WRONLY, 0)
	must(b, err)
	defer file.Close()
	_, err = file.WriteAt(binary.LittleEndian.AppendUint16(nil, uint16(elf.EM_RISCV)), machineAt)
	must(b, err)

	return r.compressing(b, func() { r.publishNew(b) }, r.binary, other)
}

// preview times check or plan for an archive, of which they send only the head.
func (r *releaseCommands) preview(b *testing.B, command string) comparison {
	path := r.archive(b, "hello.zip")
	return comparison{
		runs:      5,
		operation: func() { r.run(b, command, path) },
		floorName: "read the head of the archive",
		floor: func() {
			r.startOnly(b)
			file := open(b, path)
			info, err := file.Stat()
			must(b, err)
			_, err = archive.ReadHead(file, info.Size())
			must(b, err)
		},
	}
}

// staging compares staging the archive at path with writing what unpack returns once.
func (r *releaseCommands) staging(b *testing.B, path, floorName string, unpack func() io.Reader) comparison {
	return comparison{
		runs:      r.runs,
		operation: func() { r.run(b, "stage", path) },
		floorName: floorName,
		floor: func() {
			r.startOnly(b)
			writeOnce(b, r.Path("out/floor"), unpack())
		},
		reset: func() {
			r.remove(b, "out")
			r.run(b, "unstage", "--yes")
			r.awaitEmptyStores(r.Path("hello-upgrades/archives"))
		},
	}
}

func (r *releaseCommands) stage(b *testing.B) comparison {
	path := r.archive(b, "hello.zip")
	return r.staging(b, path, "decompress, hash and write once", func() io.Reader {
		files, err := zip.OpenReader(path)
		must(b, err)
		b.Cleanup(func() { files.Close() })

		isBinary := func(f *zip.File) bool { return strings.HasPrefix(f.Name, "bin/") }
		content, err := files.File[slices.IndexFunc(files.File, isBinary)].Open()
		must(b, err)
		return content
	})
}

func (r *releaseCommands) stageStored(b *testing.B) comparison {
	path := r.archive(b, "stored.zip", "--stored")
	return r.staging(b, path, "hash and write once", func() io.Reader { return open(b, path) })
}

func (r *releaseCommands) stageTar(b *testing.B) comparison {
	path := r.archive(b, "hello.tar.gz")
	return r.staging(b, path, "decompress, hash and write once", func() io.Reader {
		content, err := gzip.NewReader(open(b, path))
		must(b, err)
		return content
	})
}
