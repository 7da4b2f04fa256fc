package bench

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"
)

const (
	requestInterval = 50 * time.Millisecond // 20 requests a second
	requestTimeout  = 5 * time.Second

	// slowRequest is the longest time that a request may take without counting towards the outage.
	slowRequest = 2 * time.Second

	// The throttled client needs about 20 s for the download, which is far larger than the socket buffers.
	downloadSize  = 64 << 20
	downloadChunk = 64 << 10
	chunkInterval = 20 * time.Millisecond

	// reconnectDelay is how long the client of an event stream waits before it reconnects, as browsers do.
	reconnectDelay = 3 * time.Second
)

// A sample is the result of one request.
type sample struct {
	begun  time.Time
	took   time.Duration
	failed bool
}

// A cost is what one release has cost the clients.
type cost struct {
	outage time.Duration
	failed int
	sent   int
}

// costOf sums up samples, which are in the order of their start. A request that failed or was slow adds the time until
// the start of the next request to the outage, so overlapping requests never count the same time twice.
func costOf(samples []*sample) cost {
	total := cost{sent: len(samples)}
	for i, s := range samples {
		if s.failed {
			total.failed++
		}

		served := !s.failed && s.took <= slowRequest
		if served {
			continue
		}

		untilNext := requestInterval
		if i+1 < len(samples) {
			untilNext = samples[i+1].begun.Sub(s.begun)
		}
		total.outage += untilNext
	}
	return total
}

func TestCostOf(t *testing.T) {
	request := func(begunMs int64, took time.Duration, failed bool) *sample {
		return &sample{begun: time.UnixMilli(begunMs), took: took, failed: failed}
	}
	served := func(begunMs int64, took time.Duration) *sample { return request(begunMs, took, false) }
	failed := func(begunMs int64, took time.Duration) *sample { return request(begunMs, took, true) }

	tests := []struct {
		name    string
		samples []*sample
		want    cost
	}{
		{
			name: "no requests",
		},
		{
			name:    "answers within the limit cost nothing",
			samples: []*sample{served(0, time.Millisecond), served(50, slowRequest)},
			want:    cost{sent: 2},
		},
		{
			name:    "a slow answer is an outage but not a failure",
			samples: []*sample{served(0, slowRequest+time.Millisecond), served(50, 0)},
			want:    cost{outage: 50 * time.Millisecond, sent: 2},
		},
		{
			name:    "overlapping timeouts count once",
			samples: []*sample{failed(0, requestTimeout), failed(50, requestTimeout), served(100, 0)},
			want:    cost{outage: 100 * time.Millisecond, failed: 2, sent: 3},
		},
		{
			name:    "the time between two outages does not count",
			samples: []*sample{failed(0, 0), served(50, 0), failed(100, 0), served(150, 0)},
			want:    cost{outage: 100 * time.Millisecond, failed: 2, sent: 4},
		},
		{
			name:    "a delayed client does not shorten the outage",
			samples: []*sample{failed(0, 0), served(400, 0)},
			want:    cost{outage: 400 * time.Millisecond, failed: 1, sent: 2},
		},
		{
			name:    "the last request counts for one interval",
			samples: []*sample{served(0, 0), failed(50, 0)},
			want:    cost{outage: requestInterval, failed: 1, sent: 2},
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if got := costOf(test.samples); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

// startOpenLoop requests url at a fixed rate, whether or not earlier requests have been answered. stop waits for the
// requests in flight, and returns all samples in the order of their start. It may be called more than once.
func startOpenLoop(url string) (stop func() []*sample) {
	client := &http.Client{Timeout: requestTimeout, Transport: &http.Transport{}}
	stopping := make(chan struct{})
	var samples []*sample
	var running sync.WaitGroup

	running.Go(func() {
		ticker := time.NewTicker(requestInterval)
		defer ticker.Stop()
		for {
			select {
			case <-stopping:
				return
			case <-ticker.C:
			}

			s := &sample{begun: time.Now()}
			samples = append(samples, s)
			running.Go(func() {
				_, err := fetchText(client, url)
				s.took = time.Since(s.begun)
				s.failed = err != nil
			})
		}
	})

	return sync.OnceValue(func() []*sample {
		close(stopping)
		running.Wait()
		client.CloseIdleConnections()
		return samples
	})
}

// fetchText returns the body at url. Any status but 200 is an error.
func fetchText(client *http.Client, url string) (string, error) {
	body, err := openBody(context.Background(), client, url)
	if err != nil {
		return "", err
	}
	defer body.Close()

	text, err := io.ReadAll(body)
	return string(text), err
}

// openBody requests url, and returns the unread body. Any status but 200 is an error.
func openBody(ctx context.Context, client *http.Client, url string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}

	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("GET %s: %s", url, response.Status)
	}
	return response.Body, nil
}

// singleUseClient leaves no idle connection for which a drain would wait.
var singleUseClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// A longClient makes a long request to the server at url while that is upgraded. upgraded is cancelled when the upgrade
// has ended.
type longClient func(upgraded context.Context, url string) error

// downloadSlowly is a longClient that reads the download at a steady rate, and checks that it arrives whole.
func downloadSlowly(_ context.Context, url string) error {
	// The download may outlast the upgrade, so it has a time limit of its own.
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	body, err := openBody(ctx, singleUseClient, url+"/download")
	if err != nil {
		return err
	}
	defer body.Close()

	got := sha256.New()
	for range time.Tick(chunkInterval) {
		_, err := io.CopyN(got, body, downloadChunk)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("the download was cut: %w", err)
		}
	}

	want := sha256.New()
	if _, err := io.Copy(want, noise(downloadSize)); err != nil {
		return err
	}
	if !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
		return errors.New("the download differs from the file")
	}
	return nil
}

// followEvents is a longClient that holds the event stream open, and reconnects whenever it ends. It returns an error
// if the server refuses the stream.
func followEvents(upgraded context.Context, url string) error {
	for {
		body, err := openBody(upgraded, singleUseClient, url+"/ticks")
		if upgraded.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("the event stream cannot be opened: %w", err)
		}

		// The client reconnects however the stream ends.
		io.Copy(io.Discard, body)
		body.Close()

		select {
		case <-upgraded.Done():
			return nil
		case <-time.After(reconnectDelay):
		}
	}
}
