// Command function-ichor-topology serves the TalosTopology composition function to Crossplane. It must never contain more than flags and
// wiring.
package main

import (
	"fmt"
	"os"

	"github.com/alecthomas/kingpin/v2"
	function "github.com/crossplane/function-sdk-go"
	"google.golang.org/grpc/health"
	"k8s.io/utils/clock"

	"github.com/maesh/provider-ichor/internal/flags"
	"github.com/maesh/provider-ichor/internal/topology"
	"github.com/maesh/provider-ichor/internal/version"
)

// megabyte is the unit of --max-recv-message-size, as in other Crossplane functions.
const megabyte = 1 << 20

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "function-ichor-topology:", err)
		os.Exit(1)
	}
}

// run serves the function until the process is terminated. The function is stateless, so it needs no graceful shutdown.
func run(args []string) error {
	f, err := parse(args)
	if err != nil {
		return err
	}
	log, err := function.NewLogger(f.debug)
	if err != nil {
		return fmt.Errorf("cannot create the logger: %w", err)
	}
	return function.Serve(topology.NewFunction(log, clock.RealClock{}),
		function.Listen(f.network, f.address),
		function.MTLSCertificates(f.tlsCertsDir),
		function.Insecure(f.insecure),
		function.MaxRecvMessageSize(f.maxRecvMessageSize*megabyte),
		function.WithHealthServer(health.NewServer()),
		function.WithMetricsServer(f.metricsAddress),
	)
}

// options holds the command-line flags. Crossplane starts the function without arguments, and passes the certificate directory in an
// environment variable.
type options struct {
	debug, insecure                               bool
	network, address, tlsCertsDir, metricsAddress string
	maxRecvMessageSize                            int
}

func parse(args []string) (*options, error) {
	f := &options{}
	app := kingpin.New("function-ichor-topology", "A Crossplane function that composes a TalosCluster and its TalosMachines from a "+
		"TalosTopology.").DefaultEnvars()
	app.Version(version.Version)
	app.HelpFlag.Short('h')
	app.Flag("debug", "Enable debug logging.").Short('d').BoolVar(&f.debug)
	app.Flag("network", "Network to listen on.").Default("tcp").StringVar(&f.network)
	app.Flag("address", "Address that the gRPC server listens on.").Default(":9443").StringVar(&f.address)
	const helpCerts = "Directory that contains the server certificate (tls.crt, tls.key) and the CA that verifies clients (ca.crt)."
	app.Flag("tls-certs-dir", helpCerts).Envar("TLS_SERVER_CERTS_DIR").StringVar(&f.tlsCertsDir)
	app.Flag("insecure", "Serve without TLS, for tests and local rendering. Crossplane always uses TLS.").BoolVar(&f.insecure)
	// A request contains every machine of a topology twice, so the usual 4 MB limit fits only a few hundred machines.
	app.Flag("max-recv-message-size", "Maximum request size in MB.").Default("32").IntVar(&f.maxRecvMessageSize)
	app.Flag("metrics-address", "Address of the metrics endpoint. If empty, it is disabled.").Default(":8080").StringVar(&f.metricsAddress)
	flags.NameFlags(app)
	_, err := app.Parse(args)
	return f, err
}
