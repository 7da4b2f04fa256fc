package archivertest

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
)

// A ZipFile is an entry of a zip archive, with every field of both its headers
// open to lies. Zip fills in honest values for what is not set.
type ZipFile struct {
	Name    string
	Content string
	Deflate bool

	LocalName     string // "" is name
	Data          []byte // as stored; made from content if nil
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
	Extra         []byte // of the central record
	LocalExtra    []byte
	Comment       string
	Descriptor    []byte  // behind the data; honest if nil and the flag is set
	Offset        *uint32 // of the local header, as the directory says
	Before        []byte  // bytes in front of the local header
	NoLocal       bool    // list only
	NoCentral     bool    // do not list
}

// A ZipEnd is what Zip puts behind the entries.
type ZipEnd struct {
	Gap         []byte // before the directory
	AfterDir    []byte // between directory and end record
	Comment     string
	CommentLen  *uint16
	Trailer     []byte
	Prefix      []byte // in front of all, offsets not adjusted
	Count       *uint16
	Disk        uint16
	DirOffset   *uint32
	DirSize     *uint32
	CountOnDisk *uint16
}

// Ptr returns a pointer to v, for the fields that are nil where they are honest.
func Ptr[T any](v T) *T { return &v }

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

// Zip writes an archive of these files.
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
		need := f.Need
		if need == 0 {
			need = 20
		}
		out.Write(f.Before)
		at := uint32(out.Len())
		if !f.NoLocal {
			lcrc, lsize, lpacked := crc, size, packed
			if f.Flags&8 != 0 {
				lcrc, lsize, lpacked = 0, 0, 0
			}
			name := f.LocalName
			if name == "" {
				name = f.Name
			}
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
		madeBy := f.MadeBy
		if madeBy == 0 {
			madeBy = 3<<8 | 20
		}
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

// Descriptor is what follows the data of a file whose header was written before it.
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
