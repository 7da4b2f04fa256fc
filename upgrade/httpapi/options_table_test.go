package httpapi

import (
	"cmp"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/state/rollout"
)

// yamlBlock returns the entry of text whose first line starts with key, including its indented lines.
func yamlBlock(text, key string) string {
	indent := key[:len(key)-len(strings.TrimLeft(key, " "))]
	return regexp.MustCompile(`(?m)^` + key + `:.*\n(` + indent + ` .*\n|\n)*`).FindString(text)
}

// resolved returns text followed by the components that it refers to, recursively.
func resolved(text string) string {
	for _, ref := range regexp.MustCompile(`#/components/(parameters|requestBodies|schemas)/(\w+)`).
		FindAllStringSubmatch(text, -1) {
		text += resolved(yamlBlock(yamlBlock(string(openAPI), "  "+ref[1]), "    "+ref[2]))
	}
	return text
}

func TestOpenAPIMatchesOptionTable(t *testing.T) {
	for route, scope := range map[string]rollout.Scope{"stage post": rollout.Stage, "run post": rollout.Start,
		"check get": rollout.Check, "check post": rollout.Check, "plan get": rollout.Plan, "plan post": rollout.Plan,
		"latest post": rollout.Latest, "retry post": rollout.Retry, "rollback post": rollout.Rollback} {
		path, method, _ := strings.Cut(route, " ")
		operation := yamlBlock(yamlBlock(string(openAPI), "  /system/upgrade/"+path), "    "+method)
		query := resolved(yamlBlock(operation, "      parameters"))
		body := resolved(yamlBlock(operation, "      requestBody"))
		for _, o := range new(rollout.Options).Table() {
			described := regexp.MustCompile(`name: ` + cmp.Or(o.Param, o.Flag) + `[,\n]`).MatchString(query)
			if described != (o.Query&scope != 0) {
				t.Errorf("%s: --%s in the query: openapi.yaml has %t, the table the opposite", route, o.Flag, described)
			}
			if described := strings.Contains(body, "  "+leafKey(o)+":"); described != (o.Body&scope != 0) {
				t.Errorf("%s: --%s in the body: openapi.yaml has %t, the table the opposite", route, o.Flag, described)
			}
		}
	}
}

// leafKey returns the innermost JSON key of an option.
func leafKey(o rollout.Option) string {
	if o.InRollout() {
		return strings.ReplaceAll(o.Flag, "-", "_")
	}
	return o.Key
}

func TestDialogMatchesOptionTable(t *testing.T) {
	html, err := os.ReadFile("internal/page/page.html")
	script, scriptErr := os.ReadFile("internal/page/dialog.js")
	if err := errors.Join(err, scriptErr); err != nil {
		t.Fatal(err)
	}
	form := regexp.MustCompile(`(?s)<details id="rollout">.*?</details>`).FindString(string(html))
	limits := slices.DeleteFunc(new(rollout.Options).Table(), func(o rollout.Option) bool {
		return !o.InRollout() || o.Query&rollout.Stage != 0 // the dialog comes after the upload
	})
	for _, o := range limits {
		if key := leafKey(o); !strings.Contains(form, `name="`+key+`"`) || !strings.Contains(string(script), key+":") {
			t.Errorf("the dialog does not offer or does not send %s", key)
		}
	}
	if n := strings.Count(form, "<input"); n != len(limits) {
		t.Errorf("the dialog has %d fields for %d options", n, len(limits))
	}
}
