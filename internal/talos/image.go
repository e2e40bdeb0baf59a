package talos

import (
	"context"
	"regexp"

	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// schematicExtension is the name of the extension that records the schematic from which an image was built.
const schematicExtension = "schematic"

// An Image describes the Talos image that a machine runs.
type Image struct {
	// Schematic is the Image Factory schematic ID. It is empty if the image was not built by an image factory.
	Schematic string
	// Definition is the YAML text of that schematic, or empty if the image does not contain it.
	Definition string
	// Factory is the host and the path of the factory that built the image. It is empty if the image does not name it.
	Factory string
	// Extension is the name of one system extension in the image, or empty if it has none.
	Extension string
	// Platform is the platform that the image was built for, such as metal.
	Platform string
	// SecureBoot is true if the machine booted the image with Secure Boot.
	SecureBoot bool
	// SystemdBoot is true if the machine boots with systemd-boot. Otherwise an installed machine boots with GRUB.
	SystemdBoot bool
}

// Image reads the details of the running Talos image. It also works in maintenance mode.
func (c *Client) Image(ctx context.Context) (Image, error) {
	return read(ctx, c, "read the running Talos image", func(ctx context.Context, n *conn) (out Image, _ error) {
		extensions, err := listResources[*runtime.ExtensionStatus](ctx, n, runtime.NamespaceName, runtime.ExtensionStatusType)
		if err != nil {
			return out, err
		}
		for _, e := range extensions {
			out.addExtension(e)
		}
		platform, err := getResource[*runtime.PlatformMetadata](ctx, n, runtime.NamespaceName, runtime.PlatformMetadataType,
			runtime.PlatformMetadataID)
		if err != nil {
			return out, err
		}
		security, err := getResource[*runtime.SecurityState](ctx, n, runtime.NamespaceName, runtime.SecurityStateType, runtime.SecurityStateID)
		if err != nil {
			return out, err
		}
		out.Platform, out.SecureBoot = platform.TypedSpec().Platform, security.TypedSpec().SecureBoot
		out.SystemdBoot = security.TypedSpec().BootedWithUKI
		return out, nil
	})
}

// factoryAuthor matches the URL in the author of a schematic extension. Earlier factories do not record it.
var factoryAuthor = regexp.MustCompile(`\(https?://([0-9A-Za-z][0-9A-Za-z.:/_-]{0,252}?)/?\)$`)

func (i *Image) addExtension(e *runtime.ExtensionStatus) {
	switch m := e.TypedSpec().Metadata; {
	case m.Name == schematicExtension:
		i.Schematic, i.Definition = m.Version, m.ExtraInfo
		if url := factoryAuthor.FindStringSubmatch(m.Author); url != nil {
			i.Factory = url[1]
		}
	case i.Extension == "" && m.Name != "modules.dep" && m.Name != "embedded-config": // Talos generates these two.
		i.Extension = m.Name
	}
}
