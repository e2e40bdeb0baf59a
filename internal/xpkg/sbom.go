package xpkg

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"path/filepath"
	"slices"

	cdx "github.com/CycloneDX/cyclonedx-go"
)

// sbom returns a CycloneDX JSON document that lists the Go modules in the build information of a package's binaries. It has no timestamp
// or serial number, so that builds are reproducible.
func sbom(p Package, version, built string) ([]byte, error) {
	components, needs := []cdx.Component{}, []string{}
	add := func(path, version string) {
		if ref := purl(path, version); !slices.Contains(needs, ref) {
			components, needs = append(components, cdx.Component{
				BOMRef: ref, Type: cdx.ComponentTypeLibrary, Name: path, Version: version, PackageURL: ref,
			}), append(needs, ref)
		}
	}
	main := ""
	for _, command := range p.binaries() {
		info, err := buildinfo.ReadFile(filepath.Join(built, command))
		if err != nil {
			return nil, fmt.Errorf("cannot read the build information of %s: %w", command, err)
		}
		main = purl(info.Main.Path, version)
		add("stdlib", info.GoVersion)
		for _, d := range info.Deps {
			if d.Replace != nil {
				d = d.Replace
			}
			add(d.Path, d.Version)
		}
	}

	bom := cdx.NewBOM()
	bom.SerialNumber = ""
	bom.Metadata = &cdx.Metadata{Component: &cdx.Component{
		BOMRef: main, Type: cdx.ComponentTypeApplication, Name: p.Name, Version: version, PackageURL: main,
		Licenses: &cdx.Licenses{{License: &cdx.License{ID: "Apache-2.0"}}},
	}}
	bom.Components = &components
	bom.Dependencies = &[]cdx.Dependency{{Ref: main, Dependencies: &needs}}

	var out bytes.Buffer
	encoder := cdx.NewBOMEncoder(&out, cdx.BOMFileFormatJSON).SetPretty(true)
	if err := encoder.Encode(bom); err != nil {
		return nil, fmt.Errorf("cannot write the SBOM of %s: %w", p.Name, err)
	}
	return out.Bytes(), nil
}

func purl(module, version string) string { return "pkg:golang/" + module + "@" + version }
