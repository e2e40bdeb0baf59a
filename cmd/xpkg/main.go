// Command xpkg builds the Crossplane packages of this repository and pushes them to a registry.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/xpkg"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "xpkg:", err)
		os.Exit(1)
	}
}

// request holds the parsed command line.
type request struct {
	options xpkg.Options
	// dir is the output directory of the build command. It is empty for the push command.
	dir string
	// names selects packages; empty selects all.
	names []string
}

// packages returns the selected packages in push order.
func (r request) packages() []xpkg.Package {
	return slices.DeleteFunc(xpkg.All(), func(p xpkg.Package) bool { return len(r.names) > 0 && !slices.Contains(r.names, p.Name) })
}

func packageNames(packages []xpkg.Package) []string {
	names := make([]string, len(packages))
	for i, p := range packages {
		names[i] = p.Name
	}
	return names
}

// parse reads the command line. The version flag is named --tag, because kingpin skips all defaults when it finds --version.
func parse(args []string) (request, error) {
	var r request
	app := kingpin.New("xpkg", "Build and push the Crossplane packages of provider-ichor. Builds are reproducible.")
	app.Flag("root", "Root of the source tree.").Default(".").StringVar(&r.options.Root)
	const helpRegistry = "Registry and organization of the packages and their dependencies, such as registry.example.org/ichor."
	app.Flag("registry", helpRegistry).Required().StringVar(&r.options.Registry)
	app.Flag("tag", "Semantic version of the packages.").Required().StringVar(&r.options.Version)
	arch := app.Flag("arch", "Architecture to build for; repeatable. amd64 is always included, because Crossplane reads that image.")
	arch.Default(xpkg.DefaultArchitectures()...).StringsVar(&r.options.Architectures)
	names := packageNames(xpkg.All())
	app.Flag("package", "Package to build: "+strings.Join(names, ", ")+". Repeatable. Default: all.").EnumsVar(&r.names, names...)
	build := app.Command("build", "Build the packages into files.")
	dir := build.Flag("output", "Output directory.").Default("bin/packages").String()
	app.Command("push", "Build the packages and push them.")
	flags.NameFlags(app)
	command, err := app.Parse(args)
	if command == build.FullCommand() {
		r.dir = *dir
	}
	return r, err
}

func run(args []string) error {
	r, err := parse(args)
	if err != nil {
		return err
	}
	o := r.options
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	for _, p := range r.packages() {
		built, err := xpkg.Build(ctx, o, p)
		if err != nil {
			return err
		}
		digest, err := built.Digest()
		if err != nil {
			return fmt.Errorf("cannot compute the digest of %s: %w", p.Name, err)
		}
		if r.dir == "" {
			err = xpkg.Push(ctx, o, p, built)
		} else {
			_, err = xpkg.Save(o, p, built, r.dir)
		}
		if err != nil {
			return err
		}
		fmt.Printf("%s@%s\n", o.Reference(p), digest)
	}
	return nil
}
