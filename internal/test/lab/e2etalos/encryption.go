package e2etalos

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/maesh/provider-ichor/apis/reasons"
	"github.com/maesh/provider-ichor/apis/v1alpha1"
	"github.com/maesh/provider-ichor/internal/test/lab/guest"
	"github.com/maesh/provider-ichor/internal/test/lab/probe"
	"github.com/maesh/provider-ichor/internal/test/lab/talosimage"
)

const (
	// recipeKey is the key of the manual's recipe.
	recipeKey = "{slot: 0, nodeID: {}}"
	secondKey = "{slot: 1, static: {passphrase: correct-horse}}"

	keptFile, keptContent = "/var/mnt/data/kept", "written before the key rotation"
)

// unenrollableKey needs a KMS server, and the lab runs none.
var unenrollableKey = fmt.Sprintf(`{slot: 2, kms: {endpoint: "grpc://%s"}}`, guest.HostPort(4050))

// userVolumes leaves room on the only disk for two user volumes. Only the first one survives a reset.
const userVolumes = `---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: data
provisioning: {diskSelector: {match: system_disk}, minSize: 512MiB, maxSize: 512MiB}
encryption: {provider: luks2, keys: [` + recipeKey + `]}
---
apiVersion: v1alpha1
kind: UserVolumeConfig
name: locked
provisioning: {diskSelector: {match: system_disk}, minSize: 512MiB, maxSize: 512MiB}
encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}, lockToState: true}]}
`

// encryption verifies key changes and user volumes on an encrypted worker, which shares its UUID with the control plane node. Talos 1.14
// encrypts during its installation. Under emulation, that exceeds a timeout of one minute, and the second attempt destroys the partitions.
var encryption = scenario{
	name: "encryption", profile: previousMinor, guests: sharedHardware,
	checks: func(s *suite) []probe.Check {
		return s.fromMaintenanceMode(slices.Concat([]probe.Check{s.encryptedInstallation()}, s.sharedHardwareChecks(), s.keyChecks(),
			s.volumeChecks()))
	},
}

func (s *suite) encryptedInstallation() probe.Check {
	return probe.Check{
		Name: "the worker is installed with the encryption recipe of the manual, and a pod writes to its user volume",
		Run: steps(
			s.createSharedHardwareCluster, s.setKeys(recipeKey, recipeKey), s.addSharedHardware,
			s.eventually(rolloutLimit, s.onAll(bootedFromDisk)), s.healthy(),
			s.eventually(queryTimeout, s.hasSlots("STATE", "0"), s.hasSlots("EPHEMERAL", "0"), s.hasSlots("u-data", "0")),
			s.eventually(bootLimit, s.createFileWriter, s.on(s.worker(), hasFile(keptFile, keptContent)), s.deleteFileWriter),
		),
	}
}

func (s *suite) keyChecks() []probe.Check {
	worker := s.worker()
	powerCut := steps(s.afterPowerCutOf([]*guest.Machine{worker}, s.on(worker, isReady, hasFile(keptFile, keptContent))), s.healthy())
	rotated := []condition{s.hasSlots("STATE", "1"), s.hasSlots("EPHEMERAL", "1"), s.hasSlots("u-data", "1")}
	return []probe.Check{
		{
			Name: "Talos enrolls a new key of STATE one boot later than for other volumes, and the rollout includes that boot",
			Run: steps(
				s.setKeys(recipeKey+", "+secondKey, recipeKey+", "+secondKey),
				s.eventually(rolloutLimit, s.hasSlots("EPHEMERAL", "0 1")), s.hasSlots("STATE", "0"),
				s.eventually(rolloutLimit, s.settled), s.hasSlots("STATE", "0 1"), s.hasSlots("u-data", "0 1"),
			),
		},
		{Name: "the worker survives a power cut with both keys", Run: powerCut},
		{
			Name: "the old key is on no volume when its removal is reported as rolled out",
			Run:  steps(s.setKeys(secondKey, secondKey), s.eventually(rolloutLimit, s.settled), rotated[0], rotated[1], rotated[2]),
		},
		{Name: "the worker survives a power cut with the new key", Run: powerCut},
		{
			Name: "a key that Talos cannot enroll stops the rollout, and the working key cannot be removed",
			Run: steps(
				s.setKeys(secondKey+", "+unenrollableKey, secondKey),
				s.eventually(rolloutLimit, s.reports(workerName, v1alpha1.TypeConfigApplied, reasons.KeyNotEnrolled, "STATE", "slot 2")),
				s.setKeys(unenrollableKey, secondKey),
				s.eventually(bootLimit, s.reports(workerName, v1alpha1.TypeConfigApplied, reasons.ConfigRejected, "STATE")), rotated[0],
			),
		},
		{
			Name: "the worker survives a power cut with that key, and the corrected spec is rolled out",
			Run: steps(
				s.afterPowerCutOf([]*guest.Machine{worker}, s.on(worker, isReady, hasFile(keptFile, keptContent))),
				s.setKeys(secondKey, secondKey), s.eventually(rolloutLimit, s.settled), rotated[0],
			),
		},
	}
}

func (s *suite) volumeChecks() []probe.Check {
	worker := s.worker()
	wipe := func(label string) func(context.Context) error {
		return s.editMachine(workerName, fmt.Sprintf(`{"reset":{"wipe":[%q]}}`, label))
	}
	return []probe.Check{
		{
			Name: "the removal waits for a volume that it would make unreadable, and for a label that the machine lacks",
			Run: steps(
				s.eventually(bootLimit, s.reports(workerName, v1alpha1.TypeRemovable, reasons.VolumeNotListed, "u-locked")),
				wipe("u-lokced"), s.eventually(bootLimit, s.reports(workerName, v1alpha1.TypeRemovable, reasons.VolumeNotFound, "u-lokced")),
				wipe("u-locked"), s.removeOnlyWorker(),
			),
		},
		{
			Name: "the file on the user volume is readable after a reinstall",
			Run: steps(
				s.addSharedHardware,
				s.eventually(rolloutLimit, s.on(worker, isReady, hasFile(keptFile, keptContent))),
				s.healthy(),
				s.eventually(
					bootLimit,
					s.hasSlots("u-locked", "0"),
					s.reports(workerName, v1alpha1.TypeRemovable, reasons.VolumeNotListed, "u-locked"),
				),
			),
		},
	}
}

// setKeys returns a step that sets the recipe and the user volumes for the worker, with one key list for STATE and one for the others.
func (s *suite) setKeys(state, others string) func(context.Context) error {
	return func(ctx context.Context) error {
		recipe, err := s.readEncryptionRecipe()
		if err != nil {
			return err
		}
		first, rest, _ := strings.Cut(recipe+"provisioning: {maxSize: 6GiB}\n"+userVolumes, recipeKey)
		return s.setPatch("encryption", v1alpha1.PatchScopeWorker, first+state+strings.ReplaceAll(rest, recipeKey, others))(ctx)
	}
}

// readEncryptionRecipe returns the patch of the manual. It has a document for STATE, and then one for EPHEMERAL.
func (s *suite) readEncryptionRecipe() (string, error) {
	recipe, err := s.readRecipe("Disk encryption")
	if err := errors.Join(err, expect("the number of patches in the recipe", len(recipe.ConfigPatches), 1)); err != nil {
		return "", err
	}
	return recipe.ConfigPatches[0].Inline, nil
}

// hasSlots is met when a partition of the worker has exactly these key slots.
func (s *suite) hasSlots(label, want string) condition {
	return func(context.Context) error {
		slots, err := s.worker().KeySlots(label)
		if err != nil {
			return err
		}
		return expect("the list of key slots of "+label, slots, want)
	}
}

const fileWriterName = "file-writer"

// createFileWriter starts a pod that writes keptFile. The lab has no scheduler, and may have no default ServiceAccount.
func (s *suite) createFileWriter(ctx context.Context) error {
	c, err := s.workload(ctx)
	if err != nil {
		return err
	}
	name := metav1.ObjectMeta{Name: fileWriterName}
	_, err = c.CoreV1().ServiceAccounts(metav1.NamespaceSystem).Create(ctx, &corev1.ServiceAccount{ObjectMeta: name}, metav1.CreateOptions{})
	if client.IgnoreAlreadyExists(err) != nil {
		return err
	}
	dir := filepath.Dir(keptFile)
	_, err = c.CoreV1().Pods(metav1.NamespaceSystem).Create(ctx, &corev1.Pod{ObjectMeta: name, Spec: corev1.PodSpec{
		NodeName: workerName, HostNetwork: true, RestartPolicy: corev1.RestartPolicyOnFailure,
		ServiceAccountName: fileWriterName, AutomountServiceAccountToken: new(false),
		Volumes: []corev1.Volume{{Name: "data", HostPath: &corev1.HostPathVolumeSource{Path: dir}}},
		Containers: []corev1.Container{{
			Name: "writer", Image: talosimage.FileWriter, Args: []string{keptFile, keptContent},
			VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: dir}},
		}},
	}}, metav1.CreateOptions{})
	return client.IgnoreAlreadyExists(err)
}

// deleteFileWriter is met when the pod is gone, so that it cannot write the file again.
func (s *suite) deleteFileWriter(ctx context.Context) error {
	c, err := s.workload(ctx)
	if err != nil {
		return err
	}
	if err := c.CoreV1().Pods(metav1.NamespaceSystem).Delete(ctx, fileWriterName, metav1.DeleteOptions{}); err != nil {
		return client.IgnoreNotFound(err)
	}
	return errors.New("the pod that writes the file still exists")
}
