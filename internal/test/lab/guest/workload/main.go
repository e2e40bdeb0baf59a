// Command workload is the test program for the pods of the real Talos lab. It answers these requests on port 8080:
//
//	GET /node       the name of its Node
//	GET /started    the time at which the process started
//	GET /listed     the ConfigMaps of the namespace default, from a new request with its ServiceAccount
//	GET /watched    the same ConfigMaps, from an informer
//	GET, PUT /file  a file on its volume
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

const (
	file = "/data/file"
	// lameDuck is how long the program still answers after SIGTERM, while kube-proxy removes its endpoint.
	lameDuck = 5 * time.Second
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config, err := rest.InClusterConfig()
	if err != nil {
		return err
	}
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return err
	}
	configMaps := client.Resource(schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}).Namespace(metav1.NamespaceDefault)
	list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		return configMaps.List(ctx, o)
	}
	informer := cache.NewSharedInformer(
		&cache.ListWatch{ListWithContextFunc: list, WatchFuncWithContext: configMaps.Watch}, &metav1.PartialObjectMetadata{}, 0)
	go informer.RunWithContext(ctx)

	started := time.Now()
	handle("GET /node", func(*http.Request) (any, error) { return os.Getenv("NODE_NAME"), nil })
	handle("GET /started", func(*http.Request) (any, error) { return started.UnixNano(), nil })
	handle("GET /listed", func(r *http.Request) (any, error) { return listNames(r.Context(), configMaps) })
	handle("GET /watched", func(*http.Request) (any, error) { return informer.GetStore().ListKeys(), nil })
	handle("GET /file", func(*http.Request) (any, error) {
		content, err := os.ReadFile(file)
		return string(content), err
	})
	handle("PUT /file", func(r *http.Request) (any, error) {
		content, err := io.ReadAll(r.Body)
		return "", errors.Join(err, os.WriteFile(file, content, 0o600))
	})
	context.AfterFunc(ctx, func() { time.AfterFunc(lameDuck, func() { os.Exit(0) }) })
	return (&http.Server{Addr: ":8080", ReadHeaderTimeout: time.Minute}).ListenAndServe()
}

func listNames(ctx context.Context, objects metadata.ResourceInterface) ([]string, error) {
	list, err := objects.List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	var names []string
	for _, o := range list.Items {
		names = append(names, o.Name)
	}
	return names, nil
}

func handle(pattern string, answer func(*http.Request) (any, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		result, err := answer(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_, _ = fmt.Fprint(w, result) // The client reports a broken connection.
	})
}
