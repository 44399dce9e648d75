package deploytest

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// Manifests of one broker, and of three that keep one store.
const (
	single  = "../kubernetes/linnet.yaml"
	cluster = "../kubernetes/cluster.yaml"
)

// objects are what the manifest declares.
type objects struct {
	sets     []appsv1.StatefulSet
	services []corev1.Service
	maps     []corev1.ConfigMap
	secrets  []corev1.Secret
	budgets  []policyv1.PodDisruptionBudget
	policies []networkingv1.NetworkPolicy

	deployments []appsv1.Deployment
	autoscalers []autoscalingv2.HorizontalPodAutoscaler
}

// selects reports whether a selector matches a pod's labels.
func selects(selector, labels map[string]string) bool {
	for key, value := range selector {
		if labels[key] != value {
			return false
		}
	}
	return len(selector) > 0
}

// load decodes a manifest strictly: an unknown key and one that comes twice
// are errors.
func load(t *testing.T, manifest string) objects {
	t.Helper()
	text, err := os.ReadFile(manifest)
	if err != nil {
		t.Fatal(err)
	}
	return parse(t, text)
}

func parse(t *testing.T, text []byte) (all objects) {
	t.Helper()
	for i, doc := range bytes.Split(text, []byte("\n---\n")) {
		var kind struct {
			APIVersion string `json:"apiVersion"`
			Kind       string `json:"kind"`
		}
		if err := yaml.Unmarshal(doc, &kind); err != nil {
			t.Fatalf("document %d: %v", i, err)
		}
		switch kind.APIVersion + " " + kind.Kind {
		case "apps/v1 StatefulSet":
			all.sets = append(all.sets, decode[appsv1.StatefulSet](t, doc))
		case "apps/v1 Deployment":
			all.deployments = append(all.deployments, decode[appsv1.Deployment](t, doc))
		case "autoscaling/v2 HorizontalPodAutoscaler":
			all.autoscalers = append(all.autoscalers, decode[autoscalingv2.HorizontalPodAutoscaler](t, doc))
		case "v1 Service":
			all.services = append(all.services, decode[corev1.Service](t, doc))
		case "v1 ConfigMap":
			all.maps = append(all.maps, decode[corev1.ConfigMap](t, doc))
		case "v1 Secret":
			all.secrets = append(all.secrets, decode[corev1.Secret](t, doc))
		case "policy/v1 PodDisruptionBudget":
			all.budgets = append(all.budgets, decode[policyv1.PodDisruptionBudget](t, doc))
		case "networking.k8s.io/v1 NetworkPolicy":
			all.policies = append(all.policies, decode[networkingv1.NetworkPolicy](t, doc))
		default:
			t.Errorf("document %d is a %q of %q, which this test does not know", i, kind.Kind, kind.APIVersion)
		}
	}
	return all
}

func decode[T any](t *testing.T, doc []byte) (object T) {
	t.Helper()
	if err := yaml.UnmarshalStrict(doc, &object); err != nil {
		t.Errorf("%v in\n%s", err, doc)
	}
	return object
}

func TestStrictDecoderRefuses(t *testing.T) {
	t.Parallel()
	for name, doc := range map[string]string{
		"an unknown key": "spec: {replica: 1}", "a wrong type": "spec: {replicas: many}", "a key twice": "kind: A\nkind: B",
	} {
		var set appsv1.StatefulSet
		if err := yaml.UnmarshalStrict([]byte(doc), &set); err == nil {
			t.Errorf("%s was accepted", name)
		}
	}
}

// TestManifestHoldsTogether follows the names from object to object.
func TestManifestHoldsTogether(t *testing.T) {
	t.Parallel()
	for _, manifest := range []string{single, cluster} {
		t.Run(manifest, func(t *testing.T) {
			t.Parallel()
			holdsTogether(t, load(t, manifest))
		})
	}
}

func holdsTogether(t *testing.T, all objects) {
	t.Helper()
	if len(all.sets) != 1 || len(all.services) != 2 || len(all.maps) != 1 {
		t.Fatalf("%d StatefulSets, %d Services, %d ConfigMaps", len(all.sets), len(all.services), len(all.maps))
	}
	set := &all.sets[0]
	labels := set.Spec.Template.Labels
	if !selects(set.Spec.Selector.MatchLabels, labels) {
		t.Error("the StatefulSet does not select its own pods")
	}
	container := &set.Spec.Template.Spec.Containers[0]
	var ports []string
	for _, p := range container.Ports {
		ports = append(ports, p.Name)
	}
	headless := ""
	for i := range all.services {
		s := &all.services[i]
		if !selects(s.Spec.Selector, labels) {
			t.Errorf("service %s selects other pods", s.Name)
		}
		if s.Spec.ClusterIP == corev1.ClusterIPNone {
			headless = s.Name
		}
		for _, p := range s.Spec.Ports {
			if !slices.Contains(ports, p.TargetPort.StrVal) {
				t.Errorf("service %s leads to port %q, which the container does not have", s.Name, p.TargetPort.StrVal)
			}
		}
	}
	if set.Spec.ServiceName != headless {
		t.Errorf("the StatefulSet's service is %q, the headless one %q", set.Spec.ServiceName, headless)
	}
	if len(container.EnvFrom) > 0 && container.EnvFrom[0].ConfigMapRef.Name != all.maps[0].Name {
		t.Error("the container reads another ConfigMap")
	}
	if set.Spec.VolumeClaimTemplates[0].Name != container.VolumeMounts[0].Name {
		t.Error("the volume is not mounted")
	}
	data := slices.IndexFunc(container.Env, func(v corev1.EnvVar) bool { return v.Name == "LINNET_DATA_DIR" })
	if data < 0 || !strings.HasPrefix(container.Env[data].Value, container.VolumeMounts[0].MountPath+"/") || slices.Contains(container.Args, "--data") {
		t.Error("probes do not find the broker's data: a machine that waits for others would be restarted")
	}
}

// TestPodIsRestricted: what the restricted Pod Security Standard asks for.
func TestPodIsRestricted(t *testing.T) {
	t.Parallel()
	for _, manifest := range []string{single, cluster} {
		pod := &load(t, manifest).sets[0].Spec.Template.Spec
		c := pod.Containers[0].SecurityContext
		switch {
		case !*pod.SecurityContext.RunAsNonRoot, *pod.SecurityContext.RunAsUser == 0:
			t.Errorf("%s: it may run as root", manifest)
		case pod.SecurityContext.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault:
			t.Errorf("%s: no seccomp profile", manifest)
		case *c.AllowPrivilegeEscalation, !*c.ReadOnlyRootFilesystem, !slices.Contains(c.Capabilities.Drop, "ALL"):
			t.Errorf("%s: the container may do more than it needs", manifest)
		}
	}
}

// TestClusterManifest: the machines have the names that Kubernetes gives the pods, start at the same
// time and find each other before they are ready; only one may be away.
func TestClusterManifest(t *testing.T) {
	t.Parallel()
	all := load(t, cluster)
	set := &all.sets[0]
	container := &set.Spec.Template.Spec.Containers[0]
	env := map[string]string{}
	for _, v := range container.Env {
		env[v.Name] = v.Value
	}
	var machines []string
	for i := range int(*set.Spec.Replicas) {
		pod := fmt.Sprintf("%s-%d", set.Name, i)
		machines = append(machines, strings.ReplaceAll(env["LINNET_CLUSTER_ADDRESS"], "$(POD_NAME)", pod))
		if want := fmt.Sprintf("%s.%s:%d", pod, set.Spec.ServiceName, container.Ports[0].ContainerPort); machines[i] != want {
			t.Errorf("machine %s, want %s", machines[i], want)
		}
	}
	if got := env["LINNET_CLUSTER_MACHINES"]; got != strings.Join(machines, ",") {
		t.Errorf("machines %s, want %s", got, machines)
	}
	if set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement {
		t.Error("the second machine waits for the first one, which waits for all")
	}
	if want := fmt.Sprintf("http://127.0.0.1:%d/healthz", container.Ports[2].ContainerPort); !slices.Contains(container.ReadinessProbe.Exec.Command, want) {
		t.Errorf("readiness does not ask %s: a full broker would lose all its pods from the Service", want)
	}
	for i := range all.services {
		if s := &all.services[i]; s.Name == set.Spec.ServiceName && !s.Spec.PublishNotReadyAddresses {
			t.Error("machines find only those that are ready")
		}
	}
	if len(all.budgets) != 1 || all.budgets[0].Spec.MaxUnavailable.IntValue() != 1 || !maps.Equal(all.budgets[0].Spec.Selector.MatchLabels, set.Spec.Template.Labels) {
		t.Error("more than one machine may be drained at a time")
	}
}
