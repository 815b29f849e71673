// A worker of a share group by franz-go; see ../../queue_workers.py.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	failUntilMs, _ := strconv.ParseInt(os.Args[4], 10, 64)
	var failed atomic.Bool
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup(os.Args[2]),
		kgo.ConsumeTopics(os.Args[3]), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() {
				failed.Store(true)
			}
		}))
	if err != nil {
		panic(err)
	}

	for accepted := 0; ; {
		records := client.PollFetches(context.Background()).Records()
		atMs, lines := time.Now().UnixMilli(), []string{}
		if len(records) == 0 {
			continue
		}

		failed.Store(false)
		for _, record := range records {
			if atMs < failUntilMs || (record.Value[0] == 'r' && record.DeliveryCount() == 1) {
				record.Ack(kgo.AckRelease)
			} else {
				record.Ack(kgo.AckAccept)
				accepted++
			}
			if record.Value[0] != 'q' {
				lines = append(lines, fmt.Sprint("read ", record.Offset, record.DeliveryCount(), atMs, record.Timestamp.UnixMilli()))
			}
		}

		committed := 0
		if client.FlushAcks(context.Background()) == nil && !failed.Load() {
			committed = 1
		}
		for _, line := range lines {
			fmt.Println(line, committed)
		}
		fmt.Println("accepted", accepted, atMs)
	}
}
