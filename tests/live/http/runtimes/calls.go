// calls.go - makes the calls of a plan with Go's net/http. See ../clients.py.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	for _, line := range strings.Split(string(must(os.ReadFile(os.Args[1]))), "\n") {
		call := strings.Split(line, "\t")
		var body io.Reader
		switch call[3] {
		case "whole":
			body = bytes.NewReader(must(os.ReadFile(call[4])))
		case "stream":
			body = must(os.Open(call[4]))
		}
		request := must(http.NewRequest(call[0], call[1], body))
		request.Header.Set("Authorization", "Bearer "+call[2])
		response := must(http.DefaultClient.Do(request))
		fmt.Println(response.StatusCode, strings.TrimSpace(string(must(io.ReadAll(response.Body)))))
		response.Body.Close()
	}
}
