package window

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func at(t *testing.T, text string) time.Time {
	t.Helper()
	instant, err := time.Parse("2006-01-02 15:04", text)
	if err != nil {
		t.Fatal(err)
	}
	return instant
}

// All times here are UTC.
func TestNext(t *testing.T) {
	for _, c := range []struct{ name, window, now, want string }{
		{"before", "Sat,Sun 02:00 2h Europe/Berlin", "2026-12-23 12:00", "2026-12-26 01:00"},
		{"its first instant", "Sat,Sun 02:00 2h Europe/Berlin", "2026-12-26 01:00", "2026-12-26 01:00"},
		{"its last minute", "Sat,Sun 02:00 2h Europe/Berlin", "2026-12-26 02:59", "2026-12-26 02:59"},
		{"its end", "Sat,Sun 02:00 2h Europe/Berlin", "2026-12-26 03:00", "2026-12-27 01:00"},
		{"past midnight", "Fri 23:00 3h", "2026-12-26 01:30", "2026-12-26 01:30"},
		{"a week long", "Mon 00:00 168h", "2026-12-27 23:59", "2026-12-27 23:59"},
		{"a range over the weekend", "fri-MON 9:30 1h", "2026-12-22 00:00", "2026-12-25 09:30"},
		{"every day", "02:00 1h", "2026-12-22 03:00", "2026-12-23 02:00"},
		{"another day in its zone", "Saturday, Sunday 02:00 1h Pacific/Auckland", "2026-12-24 00:00", "2026-12-25 13:00"},
		{"a skipped start", "Sun 02:30 15m Europe/Berlin", "2027-03-27 12:00", "2027-03-28 01:00"},
		{"a skipped start keeps its length", "Sun 02:00 1h Europe/Berlin", "2027-03-28 01:59", "2027-03-28 01:59"},
		{"a skipped start in the west", "Sun 02:00 1h America/New_York", "2027-03-14 00:00", "2027-03-14 07:00"},
		{"a skipped midnight", "Sun 00:00 1h America/Santiago", "2026-09-05 12:00", "2026-09-06 04:00"},
		{"a repeated start", "Sun 02:30 15m Europe/Berlin", "2026-10-24 12:00", "2026-10-25 00:30"},
		{"a repeated start counts once", "Sun 02:30 15m Europe/Berlin", "2026-10-25 01:30", "2026-11-01 01:30"},
		{"a repeated hour does not make it longer", "Sun 01:00 2h Europe/Berlin", "2026-10-25 01:00", "2026-11-01 00:00"},
		{"far from now", "Sun 02:30 15m Europe/Berlin", "2060-03-27 12:00", "2060-03-28 01:00"},
	} {
		w, err := Parse(c.window)
		if err != nil {
			t.Fatal(err)
		}
		if got := w.Next(at(t, c.now)); !got.Equal(at(t, c.want)) {
			t.Errorf("%s: %s at %s opens %v, want %s", c.name, c.window, c.now, got.UTC(), c.want)
		}
	}
}

// On each day of a year a window opens once, for its length.
func TestEveryDayOfAYear(t *testing.T) {
	for _, zone := range []string{"Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe", "Africa/Cairo"} {
		for _, start := range []string{"00:00", "01:30", "02:00", "02:15", "23:30"} {
			w, err := Parse(start + " 20m " + zone)
			if err != nil {
				t.Fatal(err)
			}
			opens := w.Next(w.Next(at(t, "2026-01-01 00:00")).Add(time.Hour))
			for range 366 {
				closes := opens.Add(20 * time.Minute)
				next := w.Next(closes)
				if last := closes.Add(-time.Second); !w.Next(last).Equal(last) || next.Sub(opens) < 23*time.Hour || next.Sub(opens) > 25*time.Hour {
					t.Fatalf("%s %s opens at %v, and next at %v", start, zone, opens, next)
				}
				opens = next
			}
		}
	}
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		"": "write it as", "Sat 02:00": "write it as", "Sat 02:00 2h UTC x": "write it as", "Sa 02:00 2h": `"Sa" is not a day`,
		"Sat, 24:00 2h": "write it as", "Sat 24:00 2h": "not a time", "Sat 02:00 2": "not a duration", "Sat 02:00 -2h": "not a duration",
		"Sat 02:00 200h": "not a duration", "Sat 02:00 2h Europe/Bern": "not known", "Sat 02:00 2h Local": "can differ",
		"Sat 02:00 2h localtime": "can differ",
		"Mon–Fri 02:00 2h":       "Mon–Fri",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestNormalize(t *testing.T) {
	for text, want := range map[string]string{
		"Sat 02:00-04:00":                     "Sat 02:00 2h",
		"Fri 23:30 - 01:00 utc":               "Fri 23:30 1h30m UTC",
		"22:00-24:00":                         "22:00 2h",
		"Sun 00:00-24:00":                     "Sun 00:00 24h",
		"Mon..Fri 2am 30m UTC+2":              "Mon-Fri 02:00 30m Etc/GMT-2",
		"11:50 PM-12 am gmt-08:00":            "23:50 10m Etc/GMT+8",
		"2am..4am UTC+0":                      "02:00 2h UTC",
		"Sat 12pm 1d12h":                      "Sat 12:00 36h",
		"Sat, Sun 02:00 90m Europe/Berlin":    "Sat, Sun 02:00 90m Europe/Berlin",
		"Wed 02:00 2h America/Port-au-Prince": "Wed 02:00 2h America/Port-au-Prince",
		"02:00 2h Etc/GMT-2":                  "02:00 2h Etc/GMT-2",
	} {
		got := Normalize(text)
		if _, err := Parse(got); got != want || err != nil {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
	for _, text := range []string{
		"2-4", "02:00-", "13pm 1h", "02:00-25:00", "02:00 2h UTC+5:30", "02:00 2h UTC+20", "2am 2w",
		"9:00-11:00pm", "9pm-11:00",
	} {
		if _, err := Parse(Normalize(text)); err == nil {
			t.Errorf("%q is taken for %q", text, Normalize(text))
		}
	}
}
