// Command release builds the files of a release into one directory, and pushes the packages from that directory to their registry.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/flags"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	var r release
	app := kingpin.New("release", "Build and push a release of provider-ichor. Run it from the repository root.")
	dir := app.Flag("dir", "Directory of the release files.").Required().String()
	build := app.Command("build", "Build the release files. They replace an earlier release in the directory.")
	build.Flag("registry", "Registry and organization of the packages.").Required().StringVar(&r.options.Registry)
	build.Flag("tag", "Semantic version of the release.").Required().StringVar(&r.options.Version)
	build.Flag("download-url", "URL of the directory that will serve the release files, for krew.").Required().StringVar(&r.downloadURL)
	platforms := build.Flag("platforms", "Platforms as os/arch, separated by spaces.").Required().String()
	app.Command("push", "Push the packages to the registry that they were built for.")
	flags.NameFlags(app)
	command, err := app.Parse(args)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if command != build.FullCommand() {
		return pushPackages(ctx, *dir, os.Stdout)
	}
	if r.platforms, err = parsePlatforms(strings.Fields(*platforms)); err != nil {
		return err
	}
	r.options.Root, r.options.Architectures, r.out = ".", packageArchitectures(r.platforms), os.Stdout
	return r.build(ctx, *dir)
}
