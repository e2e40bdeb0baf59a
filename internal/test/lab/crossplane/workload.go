package crossplane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path"
	"path/filepath"
	"slices"
	"time"

	pkgv1 "github.com/crossplane/crossplane/apis/v2/pkg/v1"
	pkgv1beta1 "github.com/crossplane/crossplane/apis/v2/pkg/v1beta1"
	"github.com/google/go-containerregistry/pkg/name"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	kerrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	labkube "github.com/maesh/provider-ichor/internal/test/lab/kubernetes"
)

const (
	// servicePort is where Crossplane expects the webhooks of providers, and the calls that functions take.
	servicePort = 9443

	// stopGrace is what a pod gets by default.
	stopGrace = 30 * time.Second

	// restartDelay is how long a program that ended stays away, as with a kubelet.
	restartDelay = time.Second

	dialTimeout = time.Second

	// secretsPath is the directory of a pod that has its certificates and its kubeconfig.
	secretsPath = "/secrets"
)

// A workload is one revision of a package as it runs here: what would be a Deployment with its pod.
type workload struct {
	// revision and pkg are the names of the objects; repository is what the package is called in its registry. Crossplane
	// names the objects of a package itself if another package brought it.
	revision, pkg, repository string

	// root is the directory with the unpacked image.
	root string

	address netip.Addr
	command labkube.Command
	active  bool

	process *labkube.Process
	started time.Time
}

func (w *workload) serverSecret() string { return w.revision + "-tls-server" }
func (w *workload) clientSecret() string { return w.revision + "-tls-client" }

func (w *workload) endpoint() netip.AddrPort { return netip.AddrPortFrom(w.address, servicePort) }

// prepare gives a revision all that a pod would find: certificates, a Service, an identity, the program and its environment.
func (r *packageRuntime) prepare(ctx context.Context, rev pkgv1.PackageRevisionWithRuntime) (*workload, error) {
	ref, err := name.ParseReference(cmp.Or(rev.GetResolvedSource(), rev.GetSource()))
	if err != nil {
		return nil, fmt.Errorf("cannot parse the package reference: %w", err)
	}
	w := &workload{
		revision: rev.GetName(), pkg: rev.GetLabels()[pkgv1.LabelParentPackage], repository: path.Base(ref.Context().RepositoryStr()),
		address: r.address(),
	}
	w.root = filepath.Join(r.o.Dir, w.revision)
	line, err := unpack(ctx, ref, w.root)
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(w.root, secretsPath)
	if err := r.certify(ctx, w, dir); err != nil {
		return nil, err
	}
	if err := r.route(ctx, w); err != nil {
		return nil, err
	}
	template, err := r.deploymentTemplate(ctx, rev)
	if err != nil {
		return nil, err
	}
	if err := r.identify(ctx, rev, dir, template); err != nil {
		return nil, err
	}
	if err := mountVolume(w.root, secretsPath); err != nil {
		return nil, err
	}
	w.command = w.newCommand(rev, line)
	if err := w.configure(template); err != nil {
		return nil, err
	}
	if r.pods != nil {
		return w, r.pods.add(ctx, w)
	}
	w.setEnvironment(r.o)
	return w, nil
}

// setEnvironment adds the variables that depend on the address of the workload.
func (w *workload) setEnvironment(o Options) {
	if more := o.Environment[w.repository]; more != nil {
		w.command.Env = slices.Concat(w.command.Env, more(w.address))
	}
	w.command.Args = slices.Clone(w.command.Args)
	expandArgs(w.command.Args, w.command.Env)
}

// newCommand returns the command of the image with the environment that Crossplane sets.
func (w *workload) newCommand(rev pkgv1.PackageRevisionWithRuntime, line []string) labkube.Command {
	c, base := labkube.Command{Name: w.revision, Args: line[1:], Log: w.root + ".log", Grace: stopGrace}, w.root
	if CanIsolate() {
		c.Root, c.User, base = w.root, podUser, "/"
	}
	secret := func(file string) string { return filepath.Join(base, secretsPath, file) }
	c.Path = filepath.Join(base, line[0])
	c.Env = []string{
		"HOME=" + base, // A container runtime sets it to the root directory for a user that the image does not list.
		"KUBECONFIG=" + secret("kubeconfig"), "POD_NAMESPACE=" + Namespace,
		"REVISION_NAME=" + w.revision, "REVISION_UID=" + string(rev.GetUID()),
		"TLS_SERVER_CERTS_DIR=" + secret("tls-server"), "TLS_CLIENT_CERTS_DIR=" + secret("tls-client"),
	}
	if _, ok := rev.(*pkgv1.ProviderRevision); ok {
		c.Env = append(c.Env, "PROVIDER_NAME="+w.pkg, "WEBHOOK_TLS_CERT_DIR="+secret("tls-server"))
	}
	return c
}

// deploymentTemplate returns the Deployment settings in the DeploymentRuntimeConfig of a revision. They are empty if there are none.
func (r *packageRuntime) deploymentTemplate(ctx context.Context, rev pkgv1.PackageRevisionWithRuntime) (appsv1.DeploymentSpec, error) {
	var parent pkgv1.PackageWithRuntime = &pkgv1.Provider{}
	if _, ok := rev.(*pkgv1.FunctionRevision); ok {
		parent = &pkgv1.Function{}
	}
	// With an external runtime, Crossplane does not copy the reference to the revision.
	if err := r.kube.Get(ctx, client.ObjectKey{Name: rev.GetLabels()[pkgv1.LabelParentPackage]}, parent); err != nil {
		return appsv1.DeploymentSpec{}, err
	}
	ref := parent.GetRuntimeConfigRef()
	if ref == nil {
		return appsv1.DeploymentSpec{}, nil
	}
	config := &pkgv1beta1.DeploymentRuntimeConfig{}
	err := r.kube.Get(ctx, client.ObjectKey{Name: ref.Name}, config)
	var spec appsv1.DeploymentSpec
	if t := config.Spec.DeploymentTemplate; t != nil && t.Spec != nil {
		spec = *t.Spec
	}
	if t := config.Spec.ServiceAccountTemplate; t != nil && t.Metadata != nil && t.Metadata.Name != nil {
		spec.Template.Spec.ServiceAccountName = *t.Metadata.Name
	}
	return spec, client.IgnoreNotFound(err)
}

// configure applies the arguments, the environment and the volume mounts of a DeploymentRuntimeConfig.
func (w *workload) configure(template appsv1.DeploymentSpec) error {
	for _, c := range template.Template.Spec.Containers {
		w.command.Args = append(w.command.Args, c.Args...)
		for _, env := range c.Env {
			w.command.Env = append(w.command.Env, env.Name+"="+env.Value)
		}
		for _, mount := range c.VolumeMounts {
			if err := mountVolume(w.root, mount.MountPath); err != nil {
				return err
			}
		}
	}
	return nil
}

// certify issues a revision's certificates from Crossplane's own CA: as Secrets for core, as files for the program.
func (r *packageRuntime) certify(ctx context.Context, w *workload, dir string) error {
	root := &corev1.Secret{}
	if err := r.kube.Get(ctx, client.ObjectKey{Namespace: Namespace, Name: caSecret}, root); err != nil {
		return fmt.Errorf("cannot get Crossplane's CA: %w", err)
	}
	ca := labkube.KeyPair{Cert: root.Data[corev1.TLSCertKey], Key: root.Data[corev1.TLSPrivateKeyKey]}
	service := w.pkg + "." + Namespace
	for kind, leaf := range map[string]labkube.Leaf{
		"tls-server": {CommonName: service, DNSNames: []string{service, service + ".svc"}, IPs: []net.IP{w.address.AsSlice()}},
		"tls-client": {CommonName: service},
	} {
		pair, err := ca.Issue(leaf)
		if err != nil {
			return err
		}
		data := map[string][]byte{corev1.TLSCertKey: pair.Cert, corev1.TLSPrivateKeyKey: pair.Key, corev1.ServiceAccountRootCAKey: ca.Cert}
		secret := &corev1.Secret{
			Namespace: Namespace, Name: w.revision + "-" + kind,
			Type: corev1.SecretTypeOpaque,
			Data: data,
		}
		if err := createOrUpdate(ctx, r.kube, secret); err != nil {
			return err
		}
		if err := writeFiles(filepath.Join(dir, kind), data); err != nil {
			return err
		}
	}
	return nil
}

// route leads the package's Service to this revision.
func (r *packageRuntime) route(ctx context.Context, w *workload) error {
	return createOrUpdate(ctx, r.kube, loopbackService(w.pkg, w.address.String()))
}

// createOrUpdate writes an object whatever was there before.
func createOrUpdate(ctx context.Context, kube client.Client, o client.Object) error {
	err := kube.Create(ctx, o)
	if kerrors.IsAlreadyExists(err) {
		err = kube.Update(ctx, o)
	}
	if err != nil {
		return fmt.Errorf("cannot write %T %q: %w", o, o.GetName(), err)
	}
	return nil
}

// ensureProcess starts the program unless it runs, or ended a moment ago.
func (w *workload) ensureProcess() error {
	if w.process != nil {
		select {
		case <-w.process.Died():
		default:
			return nil
		}
		if time.Since(w.started) < restartDelay {
			return nil
		}
	}
	p, err := labkube.StartProcess(w.command)
	if err != nil {
		return err
	}
	w.process, w.started = p, time.Now()
	return nil
}

// serves is nil if the program takes connections where it should.
func (w *workload) serves(ctx context.Context) error {
	select {
	case <-w.process.Died():
		return errors.New("the process exited and is restarting")
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	c, err := (&net.Dialer{}).DialContext(ctx, "tcp", w.endpoint().String())
	if err != nil {
		return errors.New(w.endpoint().String() + " does not accept connections yet")
	}
	return c.Close()
}

func (w *workload) stop() error {
	if w.process == nil {
		return nil
	}
	return w.process.Stop()
}
