// orders.go - serves the path "orders" as a webhook, and calls the path "stock" over the HTTP API:
//
//	SIGN_FILE=sign PORT=8000 WEFT=http://127.0.0.1:8310 WEFT_KEY=.. go run orders.go
package main

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ---- the service ----

type Order struct {
	Item  string `json:"item"`
	Count int    `json:"count"`
}

func placeOrder(ctx context.Context, principal string, value json.RawMessage) (any, error) {
	var order Order
	if json.Unmarshal(value, &order) != nil || order.Count < 1 {
		return nil, &Rejection{"BAD_ORDER", `expected an order such as {"item": "tea", "count": 2}`}
	}
	var price float64
	// A lookup is idempotent, so the node retries it if its handler is lost.
	if err := call(ctx, "stock", order, true, &price); err != nil {
		return nil, fmt.Errorf("looking up %q: %w", order.Item, err)
	}
	return map[string]any{"for": principal, "eur": price * float64(order.Count)}, nil
}

func main() {
	file, err := os.ReadFile(env("SIGN_FILE", "sign"))
	if err != nil {
		log.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^whsec_(\S+)`).FindSubmatch(file)
	if found == nil {
		log.Fatal("SIGN_FILE has no secret; `weft-hooks --new-secret` prints one")
	}
	secret, err := base64.StdEncoding.DecodeString(string(found[1]))
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:"+env("PORT", "8000"))
	if err != nil {
		log.Fatal(err)
	}
	log.Printf("listening on %s", listener.Addr())
	http.Handle("/orders", serve(secret, 8, placeOrder))
	log.Fatal((&http.Server{ReadTimeout: 10 * time.Second}).Serve(listener))
}

func env(name, fallback string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	return fallback
}

// ---- serving a path ----

// A Rejection refuses a request that has had no effect.
type Rejection struct{ AppCode, Message string }

func (r *Rejection) Error() string { return r.Message }

type Handler func(ctx context.Context, principal string, value json.RawMessage) (any, error)

// traceKey holds the headers of the post in a context, so that its calls continue the trace.
type traceKey struct{}

// serve answers the posts of weft-hooks, at most `limit` at a time.
func serve(secret []byte, limit int, handler Handler) http.HandlerFunc {
	places := make(chan struct{}, limit)
	return func(w http.ResponseWriter, r *http.Request) {
		var post struct {
			Principal string
			Value     json.RawMessage
		}
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 8<<20))
		if err != nil || !isSigned(secret, r.Header, body) || json.Unmarshal(body, &post) != nil {
			http.Error(w, "not signed", http.StatusUnauthorized)
			return
		}
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		default:
			writeError(w, http.StatusTooManyRequests, "", "too many orders at once") // OVERLOADED
			return
		}
		ctx := context.WithValue(r.Context(), traceKey{}, r.Header)
		if ms, err := strconv.Atoi(r.Header.Get("weft-timeout-ms")); err == nil {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
			defer cancel()
		}
		result, err := handler(ctx, post.Principal, post.Value)
		respond(w, result, err)
	}
}

func respond(w http.ResponseWriter, result any, err error) {
	var rejection *Rejection
	var nested *CallError
	switch {
	case err == nil:
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(result); err != nil {
			writeError(w, http.StatusInternalServerError, "", err.Error())
		}
	case errors.As(err, &rejection):
		writeError(w, http.StatusUnprocessableEntity, rejection.AppCode, rejection.Message)
	case errors.As(err, &nested) && nested.AppCode != "":
		// Never a 4xx or 503, which would claim that this request has had no effect either.
		writeError(w, http.StatusInternalServerError, nested.AppCode, nested.Message)
	default: // Without a code, the text goes only to the log of weft-hooks.
		writeError(w, http.StatusInternalServerError, "", err.Error())
	}
}

func writeError(w http.ResponseWriter, status int, appCode, text string) {
	if appCode != "" {
		w.Header().Set("weft-app-code", appCode)
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	io.WriteString(w, text)
}

// isSigned verifies a post as the libraries for Standard Webhooks do.
func isSigned(secret []byte, header http.Header, body []byte) bool {
	timestamp := header.Get("webhook-timestamp")
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	if err != nil || time.Since(time.Unix(seconds, 0)).Abs() > 5*time.Minute {
		return false
	}
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%s.%s.%s", header.Get("webhook-id"), timestamp, body)
	wanted := []byte("v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	for _, given := range strings.Fields(header.Get("webhook-signature")) {
		if hmac.Equal([]byte(given), wanted) {
			return true
		}
	}
	return false
}

// ---- calling a path ----

// A CallError is the error of a request, as the node reports it.
type CallError struct {
	Code       string `json:"code"`
	AppCode    string `json:"appCode"`
	Message    string `json:"message"`
	MayHaveRun bool   `json:"mayHaveRun"`
}

func (e *CallError) Error() string { return e.Code + ": " + e.Message }

// call sends a request with the context's deadline. If the context ends, the connection closes,
// which cancels the request at its handler.
func call(ctx context.Context, path string, value any, idempotent bool, result any) error {
	fields := map[string]any{"path": path, "value": value, "idempotent": idempotent}
	if deadline, ok := ctx.Deadline(); ok {
		left := time.Until(deadline).Milliseconds()
		if left < 1 { // 0 would mean the default
			return context.DeadlineExceeded
		}
		fields["timeout"] = left
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	url := env("WEFT", "http://127.0.0.1:8310") + "/api/request"
	request, err := http.NewRequestWithContext(ctx, "POST", url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if key := os.Getenv("WEFT_KEY"); key != "" {
		request.Header.Set("Authorization", "Bearer "+key)
	}
	if post, ok := ctx.Value(traceKey{}).(http.Header); ok {
		request.Header["Traceparent"] = post["Traceparent"]
		request.Header["Tracestate"] = post["Tracestate"]
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var answer struct {
		Value json.RawMessage
		Error *CallError
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return fmt.Errorf("status %d: %w", response.StatusCode, err)
	}
	if answer.Error != nil {
		return answer.Error
	}
	return json.Unmarshal(answer.Value, result)
}
