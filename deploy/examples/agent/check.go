// This program reads one password from each line of its input, and asks a local agent whether it is breached.
// docs/guides/agent.md shows how to start the agent.
package main

import (
	"bufio"
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

const checkURL = "http://127.0.0.1:7606/v1/lists/breached/check"

// The timeout is longer than the agent's deadline, so that the agent can say what has failed.
var client = &http.Client{Timeout: 5 * time.Second}

// isBreached says whether a password is listed. After an error, nothing is known about it.
func isBreached(password string) (bool, error) {
	hash := sha1.Sum([]byte(password))
	request, err := json.Marshal(map[string][]string{"keys": {hex.EncodeToString(hash[:])}})
	if err != nil {
		return false, err
	}
	response, err := client.Post(checkURL, "application/json", bytes.NewReader(request))
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return false, err
	}
	var answer struct {
		Results []struct{ Verdict, Problem string }
		Error   struct{ Reason, Message string }
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return false, fmt.Errorf("%s: %w", response.Status, err)
	}
	if response.StatusCode != http.StatusOK || len(answer.Results) != 1 {
		return false, fmt.Errorf("%s: %s [%s]", response.Status, answer.Error.Message, answer.Error.Reason)
	}
	switch result := answer.Results[0]; result.Verdict {
	case "listed":
		return true, nil
	case "unlisted":
		return false, nil
	default:
		return false, fmt.Errorf("%s: %s", result.Verdict, result.Problem)
	}
}

func main() {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		switch breached, err := isBreached(lines.Text()); {
		case err != nil:
			fmt.Println("unknown:", err)
		case breached:
			fmt.Println("breached")
		default:
			fmt.Println("not breached")
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
