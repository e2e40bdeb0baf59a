package talosimage

import (
	"bytes"
	"debug/pe"
	"encoding/binary"
	"errors"
	"io"
	"slices"
)

// stubEntry names the entry of a tree that writeUKI uses as the program.
const stubEntry = "stub"

// peHeaders are the headers of a 64-bit PE file that precede its section table.
type peHeaders struct {
	Signature [4]byte
	File      pe.FileHeader
	Optional  pe.OptionalHeader64
}

// writeUKI writes a unified kernel image (UKI): the EFI stub of systemd, with every other file of the tree as an added section. UEFI boots
// this file. Under BIOS, the Talos installer extracts the kernel, the initramfs and the command line from it.
func (t *tree) writeUKI(w io.Writer) error {
	stub, err := t.entries[stubEntry].content()
	if err != nil {
		return err
	}
	image := slices.Clone(stub)
	for _, name := range slices.DeleteFunc(t.names(), func(name string) bool { return name == stubEntry }) {
		content, err := t.entries[name].content()
		if err != nil {
			return err
		}
		if image, err = appendSection(image, name, content); err != nil {
			return err
		}
	}
	_, err = w.Write(image)
	return err
}

// appendSection adds a read-only section to a PE file. The stub reserves space for more section headers.
func appendSection(image []byte, name string, content []byte) ([]byte, error) {
	const headersOffsetField = 0x3c
	if _, err := pe.NewFile(bytes.NewReader(image)); err != nil {
		return nil, err
	}
	var h peHeaders
	start := int(binary.LittleEndian.Uint32(image[headersOffsetField:]))
	size, err := binary.Decode(image[start:], binary.LittleEndian, &h)
	if err != nil {
		return nil, err
	}
	roundUp := func(n, unit uint32) uint32 { return (n + unit - 1) / unit * unit }
	section := pe.SectionHeader32{
		VirtualAddress: roundUp(h.Optional.SizeOfImage, h.Optional.SectionAlignment), VirtualSize: uint32(len(content)),
		PointerToRawData: roundUp(uint32(len(image)), h.Optional.FileAlignment),
		SizeOfRawData:    roundUp(uint32(len(content)), h.Optional.FileAlignment),
		Characteristics:  pe.IMAGE_SCN_CNT_INITIALIZED_DATA | pe.IMAGE_SCN_MEM_READ,
	}
	copy(section.Name[:], name)
	row := start + size + int(h.File.NumberOfSections)*binary.Size(section)
	if row+binary.Size(section) > int(h.Optional.SizeOfHeaders) {
		return nil, errors.New("the EFI stub has no space for the section " + name)
	}
	h.File.NumberOfSections++
	h.Optional.SizeOfImage = roundUp(section.VirtualAddress+section.VirtualSize, h.Optional.SectionAlignment)
	extended := make([]byte, section.PointerToRawData+section.SizeOfRawData)
	copy(extended, image)
	copy(extended[section.PointerToRawData:], content)
	_, headersErr := binary.Encode(extended[start:], binary.LittleEndian, h)
	_, sectionErr := binary.Encode(extended[row:], binary.LittleEndian, section)
	return extended, errors.Join(headersErr, sectionErr)
}
