package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/maesh/provider-ichor/internal/test/lab"
	"github.com/maesh/provider-ichor/internal/test/lab/crashsweep"
)

func addCrashSweep(app *kingpin.Application, bin string) command {
	c := app.Command("crashsweep", "Kill the provider process after each of its writes, and check that a new process completes the job.")
	var o crashsweep.Options
	c.Flag("job", "Job to sweep: "+strings.Join(crashsweep.Jobs(), ", ")+". May be repeated. Default: all.").
		Default(crashsweep.Jobs()...).EnumsVar(&o.Jobs, crashsweep.Jobs()...)
	c.Flag("variant", "Additional fault to combine with the kill: "+strings.Join(crashsweep.Variants(), ", ")+". May be repeated. "+
		"Default: all.").Default(crashsweep.Variants()...).EnumsVar(&o.Variants, crashsweep.Variants()...)
	c.Flag("labs", "Number of labs that share the crash points. Each uses about a third of a core and 2 GiB of memory, or 3 GiB for "+
		"kubernetes-ca.").Default("1").IntVar(&o.Labs)
	subnet := c.Flag("subnet", "Loopback /24 subnet for the machines of the first lab. The other labs use the following subnets.").
		Default(crashsweep.DefaultSubnet).String()
	c.Flag("every", "Kill the provider only after every n-th write.").Default("1").IntVar(&o.Every)
	c.Flag("offset", "Number of the first write after which the provider is killed.").Default("1").IntVar(&o.Offset)
	return command{clause: c, timeout: after(48 * time.Hour), run: func(ctx context.Context) (err error) {
		if o.Subnet, err = netip.ParsePrefix(*subnet); err != nil {
			return fmt.Errorf("cannot read --subnet: %w", err)
		}
		return runCrashSweep(ctx, bin, o)
	}}
}

func runCrashSweep(ctx context.Context, bin string, o crashsweep.Options) error {
	o.Out = os.Stdout
	o.Lab = lab.Options{Root: ".", Bin: bin, Logs: filepath.Join(".cache", "crashsweep-logs"), Out: os.Stdout}
	r, err := crashsweep.Run(ctx, o)
	fmt.Printf("%d crash points, %d etcd samples, %d violations\n", r.Points(), r.Samples, len(r.Violations()))
	if v := r.Violations(); len(v) > 0 {
		return errors.Join(err, errors.New(strings.Join(v, "; ")))
	}
	return err
}
