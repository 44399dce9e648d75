//go:build acceptance

//acceptance:part install

package deploytest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	"k8s.io/client-go/rest"
)

func TestChartNetworkPolicy(t *testing.T) {
	const cluster = "TCP/7401 from 1; "
	for values, want := range map[string]string{
		"networkPolicy: {enabled: true}": cluster + "TCP/1883 TCP/8083 from 0; ",
		`
networkPolicy: {enabled: true, clientsFrom: [{podSelector: {}}], metricsFrom: [{namespaceSelector: {}}]}
metrics: {enabled: true, existingSecret: own}
service: {extraPorts: [{name: old, port: 1884, targetPort: 1885}]}
config: {listeners: [{address: ":1"}, {protocol: quic, address: "[::]:2"}, {protocol: unix, address: "/a:3"}]}
`: cluster + "TCP/1 UDP/2 TCP/1885 from 2; TCP/8081 from 1; ",
	} {
		all, err := render(t, "linnet", values)
		if err != nil {
			t.Fatal(err)
		}
		var have strings.Builder
		policy := all.policies[0].Spec
		for _, rule := range policy.Ingress {
			for _, p := range rule.Ports {
				fmt.Fprintf(&have, "%s/%s ", *p.Protocol, p.Port)
			}
			fmt.Fprintf(&have, "from %d; ", len(rule.From))
		}
		if have.String() != want || !selects(policy.PodSelector.MatchLabels, all.sets[0].Spec.Template.Labels) {
			t.Errorf("%s: %s for %v", values, &have, policy.PodSelector)
		}
	}
}

// serveSecret returns the address of a Kubernetes API whose only object is the chart's Secret with a configuration.
func serveSecret(t *testing.T, config string) string {
	t.Helper()
	type object = map[string]any
	resources := func(version string, kinds ...string) object {
		var list []object
		for _, kind := range kinds {
			list = append(list, object{"name": strings.ToLower(kind) + "s", "kind": kind, "namespaced": true})
		}
		return object{"groupVersion": version, "resources": list}
	}
	responses := map[string]object{
		"/api/v1":       resources("v1", "Secret", "ConfigMap", "Pod", "Service"),
		"/apis/apps/v1": resources("apps/v1", "StatefulSet"),

		"/api/v1/namespaces/mqtt/secrets/linnet-config-latest": {"apiVersion": "v1", "kind": "Secret", "data": object{"linnet.yaml": []byte(config)}},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, ok := responses[r.URL.Path]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(response); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestChartKeepsTheUserDatabase(t *testing.T) {
	const on, off = "access: {user_database: true}", "access: {user_database: false}"
	for _, tt := range []struct {
		installed, next string
		refused         bool
	}{
		{on, "", true},
		{on, on, false},
		{on, off, false},
		{off, "", false},
	} {
		chart, err := loader.Load("../helm/linnet")
		if err != nil {
			t.Fatal(err)
		}
		given, err := chartutil.ReadValues([]byte("config: {" + tt.next + "}"))
		if err != nil {
			t.Fatal(err)
		}
		values, err := chartutil.ToRenderValues(chart, given, chartutil.ReleaseOptions{Name: "linnet", Namespace: "mqtt", IsUpgrade: true}, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = engine.RenderWithClient(chart, values, &rest.Config{Host: serveSecret(t, tt.installed)})
		if (err != nil) != tt.refused || err != nil && !strings.Contains(err.Error(), "would turn off the user database") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
