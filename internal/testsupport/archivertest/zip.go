package archivertest

import (
	"bytes"
	"cmp"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
)

// A ZipFile is an entry of a zip archive. Every field of its local and central headers can be overridden with a wrong
// value. [Zip] computes the correct values for unset fields.
type ZipFile struct {
	Name    string
	Content string
	Deflate bool

	LocalName     string // defaults to Name
	Data          []byte // stored bytes; computed from Content if nil
	Method        *uint16
	LocalMethod   *uint16
	Flags         uint16
	LocalFlags    *uint16
	CRC, LocalCRC *uint32
	Size          *uint32 // uncompressed
	LocalSize     *uint32
	Packed        *uint32
	LocalPacked   *uint32
	Need          uint16
	Attributes    *uint32 // external
	MadeBy        uint16
	Disk          uint16
	Extra         []byte // extra field of the central directory record
	LocalExtra    []byte
	Comment       string
	Descriptor    []byte  // data descriptor; computed if nil and Flags asks for one
	Offset        *uint32 // offset of the local header, as listed in the directory
	Before        []byte  // bytes in front of the local header
	NoLocal       bool    // omit the local header and the data
	NoCentral     bool    // omit the central directory record
}

// A ZipEnd overrides the end record of a zip archive, and adds bytes around its parts.
type ZipEnd struct {
	Gap         []byte // before the directory
	AfterDir    []byte // between directory and end record
	Comment     string
	CommentLen  *uint16
	Trailer     []byte
	Prefix      []byte // prepended to the archive, without adjusting offsets
	Count       *uint16
	Disk        uint16
	DirOffset   *uint32
	DirSize     *uint32
	CountOnDisk *uint16
}

func or[T any](p *T, v T) T {
	if p != nil {
		return *p
	}
	return v
}

// Deflated compresses the content of a file.
func Deflated(content string) []byte {
	var b bytes.Buffer
	w, _ := flate.NewWriter(&b, 6)
	w.Write([]byte(content))
	w.Close()
	return b.Bytes()
}

// Zip returns a zip archive of files.
func Zip(files []ZipFile, end ZipEnd) []byte {
	le := binary.LittleEndian
	out := bytes.NewBuffer(nil)
	var dir []byte
	n := 0
	for _, f := range files {
		data, method := []byte(f.Content), uint16(0)
		if f.Deflate {
			data, method = Deflated(f.Content), 8
		}
		if f.Data != nil {
			data = f.Data
		}
		m := or(f.Method, method)
		crc, size, packed := or(f.CRC, crc32.ChecksumIEEE([]byte(f.Content))), or(f.Size, uint32(len(f.Content))), or(f.Packed, uint32(len(data)))
		need := cmp.Or(f.Need, 20)
		out.Write(f.Before)
		at := uint32(out.Len())
		if !f.NoLocal {
			lcrc, lsize, lpacked := crc, size, packed
			if f.Flags&8 != 0 {
				lcrc, lsize, lpacked = 0, 0, 0
			}
			name := cmp.Or(f.LocalName, f.Name)
			h := le.AppendUint32(nil, 0x04034b50)
			h = le.AppendUint16(h, need)
			h = le.AppendUint16(h, or(f.LocalFlags, f.Flags))
			h = le.AppendUint16(h, or(f.LocalMethod, m))
			h = le.AppendUint32(h, 33<<16)
			h = le.AppendUint32(h, or(f.LocalCRC, lcrc))
			h = le.AppendUint32(h, or(f.LocalPacked, lpacked))
			h = le.AppendUint32(h, or(f.LocalSize, lsize))
			h = le.AppendUint16(h, uint16(len(name)))
			h = le.AppendUint16(h, uint16(len(f.LocalExtra)))
			out.Write(append(append(h, name...), f.LocalExtra...))
			out.Write(data)
			if f.Descriptor != nil {
				out.Write(f.Descriptor)
			} else if f.Flags&8 != 0 {
				out.Write(Descriptor(crc, packed, size))
			}
		}
		if f.NoCentral {
			continue
		}
		n++
		attributes := uint32(0o100644 << 16)
		if len(f.Name) > 0 && f.Name[len(f.Name)-1] == '/' {
			attributes = 0o040755<<16 | 0x10
		}
		madeBy := cmp.Or(f.MadeBy, 3<<8|20)
		h := le.AppendUint32(nil, 0x02014b50)
		h = le.AppendUint16(h, madeBy)
		h = le.AppendUint16(h, need)
		h = le.AppendUint16(h, f.Flags)
		h = le.AppendUint16(h, m)
		h = le.AppendUint32(h, 33<<16)
		h = le.AppendUint32(h, crc)
		h = le.AppendUint32(h, packed)
		h = le.AppendUint32(h, size)
		h = le.AppendUint16(h, uint16(len(f.Name)))
		h = le.AppendUint16(h, uint16(len(f.Extra)))
		h = le.AppendUint16(h, uint16(len(f.Comment)))
		h = le.AppendUint16(h, f.Disk)
		h = le.AppendUint16(h, 0)
		h = le.AppendUint32(h, or(f.Attributes, attributes))
		h = le.AppendUint32(h, or(f.Offset, at))
		dir = append(append(append(append(dir, h...), f.Name...), f.Extra...), f.Comment...)
	}
	out.Write(end.Gap)
	dirAt := uint32(out.Len())
	out.Write(dir)
	out.Write(end.AfterDir)
	count := or(end.Count, uint16(n))
	h := le.AppendUint32(nil, 0x06054b50)
	h = le.AppendUint16(h, end.Disk)
	h = le.AppendUint16(h, end.Disk)
	h = le.AppendUint16(h, or(end.CountOnDisk, count))
	h = le.AppendUint16(h, count)
	h = le.AppendUint32(h, or(end.DirSize, uint32(len(dir))))
	h = le.AppendUint32(h, or(end.DirOffset, dirAt))
	h = le.AppendUint16(h, or(end.CommentLen, uint16(len(end.Comment))))
	out.Write(append(h, end.Comment...))
	out.Write(end.Trailer)
	return append(bytes.Clone(end.Prefix), out.Bytes()...)
}

// Descriptor returns a zip data descriptor, which follows the data of a streamed entry.
func Descriptor(crc, packed, size uint32) []byte {
	le := binary.LittleEndian
	d := le.AppendUint32(nil, 0x08074b50)
	d = le.AppendUint32(d, crc)
	d = le.AppendUint32(d, packed)
	return le.AppendUint32(d, size)
}

// ExtraField returns one extra field of a header.
func ExtraField(id uint16, b string) []byte {
	h := binary.LittleEndian.AppendUint16(nil, id)
	return append(binary.LittleEndian.AppendUint16(h, uint16(len(b))), b...)
}
