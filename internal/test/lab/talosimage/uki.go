package talosimage

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"io"
)

// writeSections writes each file of a tree as a section of a PE file. Under BIOS, the Talos installer extracts the kernel,
// the initramfs and the command line from such a unified kernel image (UKI). The file has no EFI stub, so UEFI cannot boot it.
func (t *tree) writeSections(w io.Writer) error {
	const dosHeaderSize, signatureOffset = 0x80, 0x3c
	names := t.names()
	dos := make([]byte, dosHeaderSize)
	copy(dos, "MZ")
	binary.LittleEndian.PutUint32(dos[signatureOffset:], dosHeaderSize)
	headers := bytes.NewBuffer(dos)
	headers.WriteString("PE\x00\x00")
	file := pe.FileHeader{Machine: pe.IMAGE_FILE_MACHINE_AMD64, NumberOfSections: uint16(len(names))}
	if err := binary.Write(headers, binary.LittleEndian, file); err != nil {
		return err
	}
	offset := uint32(headers.Len() + len(names)*binary.Size(pe.SectionHeader32{}))
	parts := []io.Reader{headers}
	for _, name := range names {
		content, err := t.entries[name].content()
		if err != nil {
			return err
		}
		size := uint32(len(content))
		section := pe.SectionHeader32{VirtualSize: size, SizeOfRawData: size, PointerToRawData: offset}
		copy(section.Name[:], name)
		if err := binary.Write(headers, binary.LittleEndian, section); err != nil {
			return err
		}
		parts, offset = append(parts, bytes.NewReader(content)), offset+size
	}
	_, err := io.Copy(w, io.MultiReader(parts...))
	return err
}
