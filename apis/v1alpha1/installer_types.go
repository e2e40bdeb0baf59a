package v1alpha1

import (
	"cmp"
	"slices"

	"k8s.io/utils/ptr"
)

// The lists of Installer are pointers, because released programs may compare two Installers with ==. The struct is atomic, because
// server-side apply never prunes an empty set such as extensions.

// Installer selects the Talos installer image: by image reference, by Image Factory schematic ID, or by its customizations.
// +kubebuilder:validation:XValidation:rule="(has(self.image) ? 1 : 0) + (has(self.schematic) ? 1 : 0) + (has(self.extensions) || has(self.kernelArgs) || has(self.overlay) ? 1 : 0) == 1",message="set exactly one of these: image, schematic, or any of extensions, kernelArgs and overlay"
// +kubebuilder:validation:XValidation:rule="!has(self.factory) || has(self.image) || has(self.schematic)",message="factory requires schematic. For extensions, kernelArgs and overlay, an administrator sets imageFactory in a ClusterProviderConfig"
// +structType=atomic
type Installer struct {
	// Image is the full reference of the installer image, with a tag or digest. If you change it without changing the Talos version, running
	// machines are upgraded only if the reference contains a schematic ID. The provider cannot compare other images, so they take effect
	// with the next Talos version. Mutually exclusive with the other fields.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9A-Za-z][0-9A-Za-z._:/-]*(:[0-9A-Za-z_][0-9A-Za-z_.-]*|@sha256:[0-9a-f]{64})$')",message="must be a full image reference with a tag, such as registry.example.org/talos/installer:v1.14.1"
	Image string `json:"image,omitempty"`

	// Schematic is the ID of an Image Factory schematic, as 64 lowercase hexadecimal digits. Mutually exclusive with image.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^[0-9a-f]{64}$')",message="must be an Image Factory schematic ID: 64 lowercase hexadecimal digits"
	Schematic string `json:"schematic,omitempty"`

	// Factory is the host of the Image Factory, with an optional port and path. It applies only to schematic. Default: imageFactory of the
	// provider config, or factory.talos.dev.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:XValidation:rule="self.matches('^(([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[[][0-9A-Fa-f:.]+[]])(:[0-9]+)?(/[0-9A-Za-z._-]+)*)?$')",message="must be a host with an optional port and path, and without https://, such as factory.talos.dev or registry.example.org:5000/factory"
	Factory string `json:"factory,omitempty"`

	// Extensions lists official system extensions, such as siderolabs/iscsi-tools. The prefix siderolabs/ is optional. The extensions of
	// the cluster, the pool and the machine add up. A change reinstalls Talos with a drain and a reboot.
	// +optional
	// +listType=set
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=128
	// +kubebuilder:validation:items:Pattern=`^([0-9a-z][0-9a-z._-]*/)?[0-9a-z][0-9a-z._-]*$`
	Extensions *[]string `json:"extensions,omitempty"`

	// KernelArgs lists kernel arguments that are built into the image, in order. The list of the most specific level applies.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=512
	// +kubebuilder:validation:items:Pattern=`^[!-~]+$`
	KernelArgs *[]string `json:"kernelArgs,omitempty"`

	// Overlay adds the firmware and the boot loader of a single-board computer. The overlay of the most specific level applies.
	// +optional
	Overlay *InstallerOverlay `json:"overlay,omitempty"`
}

// An InstallerOverlay is an official overlay of the Image Factory.
type InstallerOverlay struct {
	// Name is the name of the overlay, such as rpi_generic. Required.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[0-9A-Za-z][0-9A-Za-z._-]*$`
	Name string `json:"name"`

	// Image is the image that contains the overlay, such as siderolabs/sbc-raspberrypi. Required.
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^[0-9a-z][0-9a-z._/-]*$`
	Image string `json:"image"`

	// Options are passed to the overlay, such as configTxtAppend for a Raspberry Pi.
	// +optional
	// +kubebuilder:validation:MaxProperties=16
	Options map[string]string `json:"options,omitempty"`
}

// IsCustomized reports whether the installer is specified by its extensions, kernel arguments or overlay. An empty list counts, so that
// removing the last extension selects the plain image. The receiver may be nil.
func (i *Installer) IsCustomized() bool {
	return i != nil && (i.Extensions != nil || i.KernelArgs != nil || i.Overlay != nil)
}

// Merge returns the installer that results if a more specific level has its own installer. That installer replaces i, unless both are
// customized: then their extensions add up, and the specific level inherits the kernel arguments and the overlay. Either may be nil.
func (i *Installer) Merge(specific *Installer) *Installer {
	if !i.IsCustomized() || !specific.IsCustomized() {
		return cmp.Or(specific, i)
	}
	merged := *specific
	if all := slices.Concat(ptr.Deref(i.Extensions, nil), ptr.Deref(specific.Extensions, nil)); len(all) > 0 {
		slices.Sort(all)
		merged.Extensions = new(slices.Compact(all))
	}
	merged.KernelArgs, merged.Overlay = cmp.Or(specific.KernelArgs, i.KernelArgs), cmp.Or(specific.Overlay, i.Overlay)
	return &merged
}
