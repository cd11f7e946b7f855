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
	"google.golang.org/grpc/credentials/insecure"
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

	rounds := v1.NewRoundsClient(connection)
	uid, err := publish(ctx, rounds)
	if err != nil {
		return fmt.Errorf("cannot publish to %s at %s: %w", *roundID, *endpoint, err)
	}
	round, err := wait(ctx, rounds, uid)
	if err != nil {
		return fmt.Errorf("cannot wait for the other workers: %w", err)
	}
	if *private {
		return lookUp(ctx, flag.Args())
	}
	pairs, err := download(ctx, v1.NewRetrievalClient(connection), round)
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

// publish starts the round unless another worker has, publishes this worker's counts, and returns the round's uid.
func publish(ctx context.Context, rounds v1.RoundsClient) (string, error) {
	counts := map[string]uint64{}
	words := bufio.NewScanner(os.Stdin)
	words.Split(bufio.ScanWords)
	for words.Scan() {
		counts[words.Text()]++
	}
	if err := words.Err(); err != nil {
		return "", err
	}
	var pairs []*v1.Pair
	for word, count := range counts {
		// Two workers may not publish the same key, so each key begins with the worker's name.
		pairs = append(pairs, &v1.Pair{Key: []byte(*worker + "/" + word), Value: binary.LittleEndian.AppendUint64(nil, count)})
	}

	started, err := rounds.StartRound(ctx, &v1.StartRoundRequest{RoundId: *roundID, Spec: &v1.RoundSpec{
		Expected:    &v1.RoundSpec_WorkerCount{WorkerCount: uint32(*workers)},
		ValueLength: &v1.RoundSpec_FixedValueBytes{FixedValueBytes: 8},
		ValueType:   v1.ValueType_VALUE_TYPE_U64,
		Plain:       !*private,
	}})
	if err != nil {
		return "", err
	}
	uid := started.Round.RoundUid
	published, err := rounds.PublishBatch(ctx, &v1.PublishBatchRequest{RoundUid: uid, Worker: *worker, Pairs: pairs})
	if published.GetUnchecked() {
		return "", errors.New("the round may have the counts of an earlier run; choose a new name with -round")
	}
	return uid, err
}

// wait returns the round once it is Ready.
func wait(ctx context.Context, rounds v1.RoundsClient, uid string) (*v1.Round, error) {
	changes, err := rounds.WatchRound(ctx, &v1.WatchRoundRequest{RoundUid: uid, OmitWorkers: true})
	if err != nil {
		return nil, err
	}
	for {
		change, err := changes.Recv()
		switch {
		case err != nil:
			return nil, err
		case change.Deleted:
			return nil, errors.New("the round was deleted")
		case change.Round.Phase == v1.Phase_PHASE_FAILED:
			return nil, errors.New(change.Round.FailureReason)
		case change.Round.Phase == v1.Phase_PHASE_READY:
			return change.Round, nil
		}
	}
}

// download returns all pairs of a plain round.
func download(ctx context.Context, retrieval v1.RetrievalClient, round *v1.Round) ([]*v1.Pair, error) {
	request := &v1.DownloadEncodingRequest{RoundUid: round.RoundUid, EncodingDigest: round.EncodingDigest}
	parts, err := retrieval.DownloadEncoding(ctx, request)
	if err != nil {
		return nil, err
	}
	var encoding []byte
	for {
		message, err := parts.Recv()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		encoding = append(encoding, message.Part...)
	}
	if len(encoding) < saltBytes {
		return nil, errors.New("the encoding is too short")
	}
	var chunk v1.PublishChunk
	err = proto.Unmarshal(encoding[saltBytes:], &chunk)
	return chunk.Pairs, err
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
