package e2e

import (
	"context"
	"errors"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// editAndUninstall removes a field, which server-side apply would restore.
const editAndUninstall = `kubectl patch deploymentruntimeconfig provider-ichor --type=json \
  -p '[{op: remove, path: /spec/deploymentTemplate/spec/template/spec/securityContext/fsGroup}]'
ichorctl install
test -z "$(kubectl get deploymentruntimeconfig provider-ichor -o jsonpath='{..fsGroup}')"
ichorctl uninstall --yes
test -z "$(kubectl get pkg,clusterusages,imageconfigs -o name)$(kubectl get crd -o name | grep ichor)"
kubectl create secret docker-registry login -n crossplane-system --docker-username=a --docker-password=b --docker-server=`

// reinstall repeats the installation after an edit, uninstalls, and installs packages that only a mirror has.
func (e *E2E) reinstall(ctx context.Context) error {
	mirror := e.packages.Address + "/mirror"
	err := errors.Join(
		e.fails(ctx, "ichorctl install --registry="+mirror, "comes from "+e.registry()),
		e.fails(ctx, "ichorctl install --pull-secret=login", "the pull secret login does not exist"))
	if err == nil {
		_, err = e.shell(ctx, editAndUninstall+e.packages.Address)
	}
	for _, pkg := range []string{providerPackage, functionPackage, "configuration-ichor"} {
		err = errors.Join(err, moveImage(ctx, e.registry()+"/"+pkg+":"+version, mirror+"/"+pkg+":"+version))
	}
	if err == nil {
		_, err = e.shell(ctx, "ichorctl install --timeout=3m --pull-secret=login --mirror="+mirror)
	}
	return err
}

// moveImage gives an image another reference, and removes its tag.
func moveImage(ctx context.Context, from, to string) error {
	source, sourceErr := name.ParseReference(from)
	target, targetErr := name.ParseReference(to)
	if err := errors.Join(sourceErr, targetErr); err != nil {
		return err
	}
	image, err := remote.Get(source, remote.WithContext(ctx))
	if err != nil {
		return err
	}
	return errors.Join(remote.Push(target, image, remote.WithContext(ctx)), remote.Delete(source, remote.WithContext(ctx)))
}
