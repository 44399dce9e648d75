//go:build acceptance

//acceptance:part install

// Helm's engine brings the whole client of Kubernetes, which takes more than a minute to compile.

package deploytest

import (
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// renderFiles does what "helm template" does.
func renderFiles(t *testing.T, release, values string) (map[string]string, error) {
	t.Helper()
	chart, err := loader.Load("../helm/linnet")
	if err != nil {
		t.Fatal(err)
	}
	given, err := chartutil.ReadValues([]byte(values))
	if err != nil {
		t.Fatal(err)
	}
	all, err := chartutil.ToRenderValues(chart, given, chartutil.ReleaseOptions{Name: release, Namespace: "mqtt"}, nil)
	if err != nil {
		return nil, err
	}
	return engine.Render(chart, all)
}

func render(t *testing.T, release, values string) (objects, error) {
	t.Helper()
	files, err := renderFiles(t, release, values)
	if err != nil {
		return objects{}, err
	}
	var docs []string
	for name, text := range files {
		// TestHelm covers the Jobs.
		if !strings.HasSuffix(name, ".yaml") || slices.Contains([]string{"checks.yaml", "growth.yaml"}, path.Base(name)) {
			continue
		}
		for doc := range strings.SplitSeq(text, "\n---\n") {
			if strings.TrimSpace(doc) != "" {
				docs = append(docs, doc)
			}
		}
	}
	parsed := parse(t, []byte(strings.Join(docs, "\n---\n")))
	// The configuration comes first, and the users last.
	slices.SortFunc(parsed.secrets, func(a, b corev1.Secret) int { return strings.Compare(a.Name, b.Name) })
	return parsed, nil
}

func TestChart(t *testing.T) {
	for _, tt := range []struct {
		name, release, values string
		secrets               int
		config                string // is in linnet.yaml
	}{
		{"one machine", "linnet", "", 1, "password_file: /users/users"},
		{"three", "mq", "replicas: 3", 2, "- mq-linnet-2.mq-linnet-headless:7401"},
		{"five", "mq", "replicas: 5", 2, "- mq-linnet-4.mq-linnet-headless:7401"},
		{"the values of an earlier chart", "linnet", "{replicas: 3, edge: null, metrics: null, checks: null, growth: null, maintenance: null, networkPolicy: null}", 2, "ca_file: /machines/ca.crt"},
		{"the longest name", strings.Repeat("a", 53), "replicas: 3", 2, "-headless:7401"},
		{"secrets of one's own", "linnet", "{replicas: 3, auth: {existingSecret: own}, cluster: {existingSecret: own}, tls: {existingSecret: own}}", 0, "protocol: wss"},
		{"a large number", "linnet", "config: {queues: {maximum_messages: 10000000}}", 1, "maximum_messages: 10000000"},
		{"a key beside the chart's", "linnet", "config: {access: {anonymous: everybody}}", 1, "anonymous: everybody\n  password_file:"},
		{"all that is passed on", "linnet", `
image: {pullSecrets: [{name: a}], tag: "1"}
service: {type: LoadBalancer, annotations: {a: b}, externalTrafficPolicy: Local, extraPorts: [{name: old, port: 1884, targetPort: mqtt}]}
persistence: {storageClass: fast, whenDeleted: Delete}
extraEnv: [{name: A, value: b}]
extraVolumes: [{name: a, emptyDir: {}}]
extraVolumeMounts: [{name: a, mountPath: /a}]
podAnnotations: {a: b}
nodeSelector: {a: b}
tolerations: [{key: a, operator: Exists}]
affinity: {nodeAffinity: {}}`, 1, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			all, err := render(t, tt.release, tt.values)
			if err != nil {
				t.Fatal(err)
			}
			holdsTogether(t, all)
			set := &all.sets[0]
			if config := string(all.secrets[0].Data["linnet.yaml"]); len(all.secrets) != 2+tt.secrets || !strings.Contains(config, tt.config) {
				t.Errorf("%d secrets, and\n%s", len(all.secrets), config)
			}
			if (len(all.budgets) == 1) != (*set.Spec.Replicas > 1) || len(set.Spec.ServiceName) > 63 {
				t.Errorf("%d budgets, the service %s", len(all.budgets), set.Spec.ServiceName)
			}
			for _, v := range set.Spec.Template.Spec.Volumes {
				if v.Secret != nil && v.Secret.SecretName != "own" && !slices.ContainsFunc(all.secrets, func(s corev1.Secret) bool { return s.Name == v.Secret.SecretName }) {
					t.Errorf("there is no secret %s", v.Secret.SecretName)
				}
			}
		})
	}
}

func TestChartEdgeNodes(t *testing.T) {
	for _, tt := range []struct {
		values               string
		secrets              int
		edgeOnly, autoscaled bool
	}{
		{"edge: {enabled: true}", 3, false, false},
		{"{replicas: 5, edge: {enabled: true, autoscaling: {enabled: true}}, service: {edgeOnly: true}}", 3, true, true},
		{"{replicas: 3, edge: {enabled: true, existingSecret: e}, cluster: {existingSecret: c}, tls: {existingSecret: t}, nodeSelector: {a: b}}", 1, false, false},
	} {
		t.Run(tt.values, func(t *testing.T) {
			all, err := render(t, "linnet", tt.values)
			if err != nil {
				t.Fatal(err)
			}
			set, deployment := &all.sets[0].Spec, &all.deployments[0].Spec
			selected := func(selector map[string]string) [2]bool {
				return [2]bool{selects(selector, set.Template.Labels), selects(selector, deployment.Template.Labels)}
			}
			got := map[string][2]bool{"set": selected(set.Selector.MatchLabels), "deployment": selected(deployment.Selector.MatchLabels)}
			for _, s := range all.services {
				got[s.Name] = selected(s.Spec.Selector)
			}
			for _, b := range all.budgets {
				got["budget "+b.Name] = selected(b.Spec.Selector.MatchLabels)
			}
			data, edge := [2]bool{true, false}, [2]bool{false, true}
			if want := (map[string][2]bool{
				"set": data, "linnet-headless": data, "budget linnet": data, "deployment": edge, "budget linnet-edge": edge, "linnet": {!tt.edgeOnly, true},
			}); !maps.Equal(got, want) {
				t.Errorf("selected data and edge pods: %v, want %v", got, want)
			}
			if len(all.secrets) != 4+tt.secrets || (deployment.Replicas == nil) != tt.autoscaled || (len(all.autoscalers) == 1) != tt.autoscaled {
				t.Errorf("%d secrets, %d autoscalers, replicas %v", len(all.secrets), len(all.autoscalers), deployment.Replicas)
			}
			for _, v := range deployment.Template.Spec.Volumes {
				if v.Secret != nil && !slices.Contains([]string{"linnet-edge", "e", "t"}, v.Secret.SecretName) {
					t.Errorf("edge nodes can read the Secret %s", v.Secret.SecretName)
				}
			}
		})
	}
}

// TestChartReadiness: three machines are probed as in cluster.yaml, at a listener that exists.
func TestChartReadiness(t *testing.T) {
	asked := func(all objects) string {
		probe := all.sets[0].Spec.Template.Spec.Containers[0].ReadinessProbe
		if get := probe.HTTPGet; get != nil {
			return string(get.Scheme) + " :" + get.Port.String() + get.Path
		}
		command := probe.Exec.Command
		return command[len(command)-1]
	}
	for values, want := range map[string]string{
		"replicas: 3": asked(load(t, cluster)),
		"{replicas: 3, config: {listeners: [{protocol: ws, address: ':9001'}]}}":                       "http://127.0.0.1:9001/healthz",
		"{replicas: 3, config: {listeners: [{protocol: ws, address: ':8083', proxy_protocol: true}]}}": "http://127.0.0.1:8081/readyz",
		"{replicas: 3, config: {listeners: [{address: ':1883'}]}}":                                     "http://127.0.0.1:8081/readyz",

		"{replicas: 3, config: {listeners: [{address: ':1883'}], admin: {address: ':9000'}}}":                      "http://127.0.0.1:9000/readyz",
		"{replicas: 3, config: {listeners: [{address: ':1883'}], admin: {address: ':8081', tls: {cert_file: c}}}}": "HTTPS :8081/readyz",
		"{replicas: 3, config: {listeners: [{protocol: http, address: ':8081'}], admin: {address: 'off'}}}":        "http://127.0.0.1:8081/readyz",
		"{replicas: 3, config: {admin: {tls: {cert_file: c}}}}":                                                    "http://127.0.0.1:8083/healthz",
	} {
		all, err := render(t, "linnet", values)
		if err != nil {
			t.Fatal(err)
		}
		if got := asked(all); got != want {
			t.Errorf("%s: the probe asks %s, want %s", values, got, want)
		}
	}
}

func TestChartUsers(t *testing.T) {
	all, err := render(t, "linnet", `auth: {users: {linnet: null, ann: "a: 'b", bob: "", cy: false}}`)
	if err != nil {
		t.Fatal(err)
	}
	data := all.secrets[2].Data
	lines := strings.Fields(string(data["users"]))
	if len(data) != 5 || string(data["password-ann"]) != "a: 'b" || len(data["password-bob"]) != 24 ||
		len(lines) != 2 || !strings.HasPrefix(lines[0], "ann:$2") || !strings.HasPrefix(lines[1], "bob:$2") {
		t.Errorf("%q", data)
	}
}

func TestChartWithoutUsers(t *testing.T) {
	all, err := render(t, "linnet", "auth: {users: {linnet: false}}")
	if err != nil {
		t.Fatal(err)
	}
	if file := string(all.secrets[2].Data["users"]); file != "# no users\n" {
		t.Errorf("got %q, want a comment, because the broker ignores an emptied file", file)
	}
}

func TestChartRefuses(t *testing.T) {
	for values, want := range map[string]string{
		"replicas: 2": "replicas", "replicaCount: 3": "replicaCount", "auth: {users: {'a:b': c}}": "a:b",
		"auth: {users: {a: " + strings.Repeat("x", 73) + "}}": "72", // bcrypt takes no more

		"{edge: {enabled: true}, cluster: {existingSecret: own}}":         "edge.existingSecret",
		"{edge: {enabled: true, replicas: 0}, service: {edgeOnly: true}}": "no pod would get clients",
		"metrics: {enabled: true}":                                        "metrics.existingSecret",
		"metrics: {serviceMonitor: {enabled: true}}":                      "needs metrics.enabled",
		"maintenance: {enabled: true, node: 1}":                           "less than replicas",
		"{replicas: 3, persistence: {existingClaim: c}}":                  "cannot share",
		"edge: {enabled: true, autoscaling: null}":                        "--reset-then-reuse-values",

		"{replicas: 3, config: {listeners: [{address: ':1883'}], admin: {address: 'off'}}}":      "readiness probe",
		"{replicas: 3, config: {listeners: [{address: ':1883'}], admin: {tls: {cert_file: c}}}}": "readiness probe",
	} {
		if _, err := render(t, "linnet", values); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", values, err)
		}
	}
}

func TestChartPlatformValues(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	all, err := render(t, "linnet", `
priorityClassName: high
serviceAccountName: own
extraEnvFrom: [{secretRef: {name: env}}]
topologySpreadConstraints: [{topologyKey: zone}]
persistence: {existingClaim: claim}
service: {loadBalancerSourceRanges: [192.0.2.0/24], loadBalancerClass: class}
image: {digest: "`+digest+`"}`)
	if err != nil {
		t.Fatal(err)
	}
	pod, service := &all.sets[0].Spec.Template.Spec, &all.services[0].Spec
	got := []string{
		pod.PriorityClassName, pod.ServiceAccountName, pod.Containers[0].EnvFrom[0].SecretRef.Name, pod.TopologySpreadConstraints[0].TopologyKey,
		pod.Volumes[len(pod.Volumes)-1].PersistentVolumeClaim.ClaimName, service.LoadBalancerSourceRanges[0], *service.LoadBalancerClass, pod.Containers[0].Image,
	}
	want := []string{"high", "own", "env", "zone", "claim", "192.0.2.0/24", "class", image + ":latest@" + digest}
	if !slices.Equal(got, want) || len(all.sets[0].Spec.VolumeClaimTemplates) > 0 {
		t.Errorf("got %q, want %q and no claim template", got, want)
	}
}

func TestChartSecretsLiveAsLongAsVolumes(t *testing.T) {
	for whenDeleted, want := range map[string]string{"Retain": "keep", "Delete": ""} {
		all, err := render(t, "linnet", "{edge: {enabled: true}, persistence: {whenDeleted: "+whenDeleted+"}}")
		if err != nil {
			t.Fatal(err)
		}
		for _, secret := range all.secrets[4:] {
			if got := secret.Annotations["helm.sh/resource-policy"]; got != want {
				t.Errorf("%s: %s has the policy %q", whenDeleted, secret.Name, got)
			}
		}
	}
}

func TestChartWithoutHooks(t *testing.T) {
	all, err := render(t, "linnet", "edge: {enabled: true}")
	if err != nil {
		t.Fatal(err)
	}
	for file, pod := range map[string]*corev1.PodSpec{"linnet.yaml": &all.sets[0].Spec.Template.Spec, "edge.yaml": &all.deployments[0].Spec.Template.Spec} {
		var isHook []bool
		for _, source := range pod.Volumes[0].Projected.Sources {
			for _, s := range all.secrets {
				if s.Name == source.Secret.Name && *source.Secret.Optional && len(s.Data[file]) > 0 {
					isHook = append(isHook, s.Annotations["helm.sh/hook"] != "")
				}
			}
		}
		if !slices.Equal(isHook, []bool{false, true}) {
			t.Errorf("%s: want an ordinary Secret and then a hook, but got the hooks %v", file, isHook)
		}
	}
}

func TestChartSkipsCheckOfFilesOnClaims(t *testing.T) {
	const mounted = "config: {access: {acl_file: /own/acl}}\nextraVolumeMounts: [{name: own, mountPath: /own/}]\nextraVolumes: "
	for values, want := range map[string]bool{
		"config: {access: {acl_file: /data/acl}}":                        false,
		"extraEnv: [{name: LINNET_ACCESS_ACL_FILE, value: /data/acl}]":   false,
		mounted + "[{name: own, persistentVolumeClaim: {claimName: c}}]": false,
		mounted + "[{name: own, secret: {secretName: s}}]":               true,
		"config: {access: {acl_file: /database/acl}}":                    true,
		"config: {log: {file: /data/log}}":                               true,
	} {
		files, err := renderFiles(t, "linnet", values)
		checked, warned := strings.Contains(files["linnet/templates/checks.yaml"], "[config, check"), strings.Contains(files["linnet/templates/NOTES.txt"], "Warning")
		if err != nil || checked != want || warned == want {
			t.Errorf("%s: checked %t, warned %t, %v", values, checked, warned, err)
		}
	}
}

func TestChartChecksEverySyncButTheFirst(t *testing.T) {
	files, err := renderFiles(t, "linnet", `
auth: {existingSecret: later}
tls: {existingSecret: later}
extraEnv: [{name: A, valueFrom: {secretKeyRef: {name: later, key: a}}}]
extraEnvFrom: [{secretRef: {name: later}}]
extraVolumes: [{name: a, configMap: {name: later}}, {name: b, projected: {sources: [{secret: {name: later}}]}}]`)
	if err != nil {
		t.Fatal(err)
	}
	docs := strings.Split(files["linnet/templates/checks.yaml"], "\n---\n")
	var defaults corev1.Secret
	var installed corev1.ConfigMap
	var job batchv1.Job
	for text, object := range map[string]any{docs[0]: &defaults, docs[len(docs)-1]: &job, files["linnet/templates/state.yaml"]: &installed} {
		if err := yaml.UnmarshalStrict([]byte(text), object); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
	}
	pod := job.Spec.Template.Spec
	text, err := json.Marshal(pod)
	if optional := regexp.MustCompile(`"later"(,"items":\[.*?\])?[^{}]*"optional":true`).FindAll(text, -1); err != nil || len(optional) != 6 {
		t.Errorf("%d of 6 references are optional: %v\n%s", len(optional), err, text)
	}
	c := pod.Containers[len(pod.Containers)-1]
	from, skip := c.EnvFrom[0], c.Env[len(c.Env)-1]
	if !slices.Equal(c.Args, []string{"config", "check", "--help=$(" + skip.Name + ")"}) {
		t.Errorf("arguments: %q", c.Args)
	}
	if from.SecretRef.Name != defaults.Name || string(defaults.Data[strings.TrimPrefix(skip.Name, from.Prefix)]) != "true" {
		t.Error("the first sync is checked")
	}
	if ref := skip.ValueFrom.ConfigMapKeyRef; ref.Name != installed.Name || !*ref.Optional || installed.Data[ref.Key] != "false" {
		t.Error("later syncs are not checked")
	}
}
