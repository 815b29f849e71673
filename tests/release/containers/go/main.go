// Starts a container with the Go module, prints its address, and removes it when standard input ends.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/modules/kafka"
)

func main() {
	ctx := context.Background()
	var options []testcontainers.ContainerCustomizer
	if len(os.Args) > 1 {
		options = append(options, kafka.WithClusterID(os.Args[1]))
	}
	container, err := kafka.Run(ctx, "cairn-testcontainers:8.0.0", options...)
	defer testcontainers.TerminateContainer(container, testcontainers.StopTimeout(time.Second))
	if err != nil {
		log.Panic(err)
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		log.Panic(err)
	}
	fmt.Println(brokers[0], container.GetContainerID())
	io.Copy(io.Discard, os.Stdin)
}
