// A worker that needs only the generated gRPC stubs: it counts the words on its standard input, publishes the counts in a
// plain round, and prints the totals of all workers. With -private, it looks up only the keys among its arguments, by starting
// silhouettectl. docs/reference/api.md says how to generate the stubs and run it.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	v1 "example/silhouette/v1"
)

// Every call is idempotent, so gRPC may repeat those that fail with UNAVAILABLE, as during an election.
const retries = `{"methodConfig": [{"name": [{}], "waitForReady": true, "retryPolicy": {"maxAttempts": 5,
	"initialBackoff": "0.5s", "maxBackoff": "4s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`

// The encoding of a plain round is a salt of this length, followed by a PublishChunk with all pairs.
const saltBytes = 16

var (
	endpoint = flag.String("endpoint", "127.0.0.1:7601", "the client address of a node")
	roundID  = flag.String("round", "words-1", "the id of the round")
	worker   = flag.String("worker", "w0", "the name of this worker, without a slash")
	workers  = flag.Uint("workers", 1, "the number of workers")
	private  = flag.Bool("private", false, "use a private round, and look up the arguments, such as w0/word")
	timeout  = flag.Duration("timeout", time.Minute, "the time limit of the whole run")
)

func main() {
	flag.Parse()
	if *private != (flag.NArg() > 0) {
		log.Fatal("-private needs keys to look up, and keys need -private")
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	connection, err := grpc.NewClient(*endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultServiceConfig(retries))
	if err != nil {
		return err
	}
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), *timeout)
	defer cancel()

	pairs, err := countWords()
	if err != nil {
		return err
	}
	ready, err := exchange(ctx, v1.NewRoundsClient(connection), pairs)
	// gRPC does not repeat a stream that has begun, as when its node stops. Publishing the same pairs again changes nothing.
	for status.Code(err) == codes.Unavailable {
		time.Sleep(time.Second)
		ready, err = exchange(ctx, v1.NewRoundsClient(connection), pairs)
	}
	if err != nil {
		return fmt.Errorf("cannot take part in %s at %s: %w", *roundID, *endpoint, err)
	}
	if *private {
		return lookUp(ctx, flag.Args())
	}
	pairs, err = allPairs(ctx, v1.NewRetrievalClient(connection), ready)
	if err != nil {
		return fmt.Errorf("cannot download the round: %w", err)
	}
	totals := map[string]uint64{}
	for _, pair := range pairs {
		_, word, _ := strings.Cut(string(pair.Key), "/")
		totals[word] += binary.LittleEndian.Uint64(pair.Value)
	}
	for _, word := range slices.Sorted(maps.Keys(totals)) {
		fmt.Printf("%s\t%d\n", word, totals[word])
	}
	return nil
}

// countWords returns how often each word is on the standard input.
func countWords() ([]*v1.Pair, error) {
	counts := map[string]uint64{}
	words := bufio.NewScanner(os.Stdin)
	words.Split(bufio.ScanWords)
	for words.Scan() {
		counts[words.Text()]++
	}
	var pairs []*v1.Pair
	for word, count := range counts {
		// Two workers may not publish the same key, so each key begins with the worker's name.
		pairs = append(pairs, &v1.Pair{Key: []byte(*worker + "/" + word), Value: binary.LittleEndian.AppendUint64(nil, count)})
	}
	return pairs, words.Err()
}

// exchange starts the round unless another worker has, publishes the pairs, and returns the event in which the round is Ready.
func exchange(ctx context.Context, rounds v1.RoundsClient, pairs []*v1.Pair) (*v1.WatchRoundResponse, error) {
	start := &v1.StartRoundRequest{RoundId: *roundID, Spec: &v1.RoundSpec{
		Expected:    &v1.RoundSpec_WorkerCount{WorkerCount: uint32(*workers)},
		ValueLength: &v1.RoundSpec_FixedValueBytes{FixedValueBytes: 8},
		ValueType:   v1.ValueType_VALUE_TYPE_U64,
		Plain:       !*private,
	}}
	publication := &v1.PublishBatchRequest{Start: start, Worker: *worker, Pairs: pairs}
	events, err := rounds.Exchange(ctx, &v1.RoundsExchangeRequest{Publication: publication, WithTable: !*private})
	if err != nil {
		return nil, err
	}
	for {
		event, err := events.Recv()
		switch change := event.GetChange(); {
		case err != nil:
			return nil, err
		case event.GetPublished().GetUnchecked():
			return nil, errors.New("the round may have the counts of an earlier run; choose a new name with -round")
		case change.GetDeleted():
			return nil, errors.New("the round was deleted")
		case change.GetRound().GetPhase() == v1.Phase_PHASE_FAILED:
			return nil, errors.New(change.Round.FailureReason)
		case change.GetRound().GetPhase() == v1.Phase_PHASE_READY:
			return change, nil
		}
	}
}

// allPairs returns the pairs of a plain round. Only a small one comes with its last event.
func allPairs(ctx context.Context, retrieval v1.RetrievalClient, ready *v1.WatchRoundResponse) ([]*v1.Pair, error) {
	encoding := ready.Table.GetEncoding()
	if ready.Table == nil {
		var err error
		if encoding, err = download(ctx, retrieval, ready.Round); err != nil {
			return nil, err
		}
	}
	if len(encoding) < saltBytes {
		return nil, errors.New("the encoding is too short")
	}
	var chunk v1.PublishChunk
	err := proto.Unmarshal(encoding[saltBytes:], &chunk)
	return chunk.Pairs, err
}

// download returns the encoding of a plain round.
func download(ctx context.Context, retrieval v1.RetrievalClient, round *v1.Round) ([]byte, error) {
	request := &v1.DownloadEncodingRequest{RoundUid: round.RoundUid, EncodingDigest: round.EncodingDigest}
	parts, err := retrieval.DownloadEncoding(ctx, request)
	if err != nil {
		return nil, err
	}
	var encoding []byte
	for {
		message, err := parts.Recv()
		if err == io.EOF {
			return encoding, nil
		} else if err != nil {
			return nil, err
		}
		encoding = append(encoding, message.Part...)
	}
}

// lookUp prints the counts of some keys. No node learns the keys, only their number rounded up to a multiple of six.
func lookUp(ctx context.Context, keys []string) error {
	// The keys go through a pipe, since other users of the machine can see a program's arguments.
	input, err := json.Marshal(keys)
	if err != nil {
		return err
	}
	get := exec.CommandContext(ctx, "silhouettectl", "--endpoints", *endpoint, "round", "get", *roundID,
		"--from", "-", "--format", "json", "-o", "json")
	get.Stdin, get.Stderr = bytes.NewReader(input), os.Stderr
	output, err := get.Output()
	if err != nil {
		return fmt.Errorf("cannot look the keys up with silhouettectl: %w", err)
	}
	// An absent key has the value null, which leaves the count at 0.
	var found []struct {
		Key   string
		Value uint64
	}
	if err := json.Unmarshal(output, &found); err != nil {
		return err
	}
	for _, entry := range found {
		fmt.Printf("%s\t%d\n", entry.Key, entry.Value)
	}
	return nil
}
