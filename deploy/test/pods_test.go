//go:build acceptance

//acceptance:part install

package deploytest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// kubernetes is a real API server, which enforces the restricted Pod Security Standard. It has no
// nodes: startPod does with podman what a kubelet would.
type kubernetes struct{ *shell }

func newKubernetes(t *testing.T) kubernetes {
	s := newContainers(t)
	s.run(loadOld + "; " + loadNew + "; podman network create --disable-dns --subnet 10.89.7.0/24 pods")
	s.startAPIServer()
	return kubernetes{s}
}

// startAPIServer starts etcd and the API server, and points kubectl and Helm to them. Pods reach it at 10.89.7.1.
func (s *shell) startAPIServer() {
	s.put("tokens", "token,admin,1,system:masters")
	s.Setenv("KUBECONFIG", s.dir+"/kubeconfig")
	s.run(`tar -xzf "$NEW"/*_linux_$ARCH.tar.gz linnet; ./linnet certs --dir api --rsa --host 127.0.0.1,10.89.7.1
		kubectl config set-cluster c --server https://127.0.0.1:6443 --certificate-authority api/ca.pem --embed-certs
		kubectl config set-credentials c --token token; kubectl config set-context c --cluster c --user c; kubectl config use-context c`)
	s.start("etcd --data-dir etcd --unsafe-no-fsync")
	s.start("kube-apiserver --etcd-servers http://127.0.0.1:2379 --authorization-mode RBAC --advertise-address 10.89.7.1 --endpoint-reconciler-type none " +
		"--token-auth-file tokens --tls-cert-file api/server.pem --tls-private-key-file api/server.key --disable-admission-plugins ServiceAccount " +
		"--service-account-issuer i --service-account-key-file api/server.pem --service-account-signing-key-file api/server.key")
	s.await("kubectl get --raw /readyz; kubectl label namespace default pod-security.kubernetes.io/enforce=restricted")
}

func get[T any](k kubernetes, what string) T {
	k.Helper()
	return decode[T](k.T, []byte(k.run("kubectl get -o yaml "+what)))
}

func address(pod int) string { return fmt.Sprint("10.89.7.", 10+pod) }

// startPod starts a pod of the StatefulSet linnet, or starts it anew.
func (k kubernetes) startPod(i int) {
	k.Helper()
	set := get[appsv1.StatefulSet](k, "statefulset linnet")
	pod := corev1.Pod{ObjectMeta: set.Spec.Template.ObjectMeta, Spec: set.Spec.Template.Spec}
	pod.Name = fmt.Sprint("linnet-", i)
	pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: set.Spec.VolumeClaimTemplates[0].Name})
	k.runPod(&pod, address(i), set.Spec.ServiceName)
}

// runPod runs a pod that can resolve the names of a headless service with five pods.
func (k kubernetes) runPod(pod *corev1.Pod, ip, headless string) {
	k.Helper()
	pod.APIVersion, pod.Kind = "v1", "Pod"
	text, _ := yaml.Marshal(pod)
	k.put("pod.yaml", string(text))
	k.run("kubectl create --dry-run=server -f pod.yaml; podman stop --ignore " + pod.Name)

	c, security := &pod.Spec.Containers[0], pod.Spec.SecurityContext
	args := []string{fmt.Sprintf("podman run -d --replace --name %s --network pods --ip %s --read-only --cap-drop all --user %d:%d --memory %d",
		pod.Name, ip, *security.RunAsUser, *security.RunAsGroup, c.Resources.Limits.Memory().Value())}
	for other := range 5 {
		args = append(args, fmt.Sprintf("--add-host linnet-%d.%s:%s --add-host %[2]s:%[3]s", other, headless, address(other)))
	}
	for _, v := range pod.Spec.Volumes {
		k.fill(pod.Name+"/"+v.Name, &v, *security.FSGroup)
	}
	for _, m := range c.VolumeMounts {
		args = append(args, fmt.Sprintf("-v ./%s/%s:%s:%s", pod.Name, m.Name, m.MountPath, map[bool]string{false: "rw", true: "ro"}[m.ReadOnly]))
	}
	var references []string
	expand := func(text string) string { return strings.NewReplacer(references...).Replace(text) }
	define := func(name, value string) {
		args = append(args, "-e "+strconv.Quote(name+"="+value))
		references = append(references, "$("+name+")", value)
	}
	for _, from := range c.EnvFrom {
		for name, value := range get[corev1.ConfigMap](k, "configmap "+from.ConfigMapRef.Name).Data {
			define(name, value)
		}
	}
	for _, v := range c.Env {
		if v.ValueFrom != nil && v.ValueFrom.FieldRef.FieldPath == "metadata.name" {
			v.Value = pod.Name
		}
		define(v.Name, expand(v.Value))
	}
	k.run(strings.Join(append(args, c.Image, expand(strings.Join(c.Args, " "))), " "))
}

// fill makes the folder of a volume. It belongs to root, and to the group of the pod.
func (k kubernetes) fill(dir string, v *corev1.Volume, group int64) {
	k.Helper()
	mode := "g+rwX"
	switch {
	case v.ConfigMap != nil:
		mode = "a=rX"
		for name, text := range get[corev1.ConfigMap](k, "configmap "+v.ConfigMap.Name).Data {
			k.put(dir+"/"+name, text)
		}
	case v.Secret != nil:
		mode = "ug=rX,o="
		for name, text := range get[corev1.Secret](k, "secret "+v.Secret.SecretName).Data {
			k.put(dir+"/"+name, string(text))
		}
	}
	k.run(fmt.Sprintf("mkdir -p %s; chgrp -R %d %[1]s; chmod -R %[3]s %[1]s", dir, group, mode))
}

// probed waits until all probes of pods succeed.
func (k kubernetes) probed(pods ...int) {
	k.Helper()
	c := get[appsv1.StatefulSet](k, "statefulset linnet").Spec.Template.Spec.Containers[0]
	for _, i := range pods {
		for _, probe := range []*corev1.Probe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			k.await(fmt.Sprintf("podman exec linnet-%d %s", i, strings.Join(probe.Exec.Command, " ")))
		}
	}
}

// restart starts pods anew, and waits until they are ready.
func (k kubernetes) restart(pods ...int) {
	k.Helper()
	for _, i := range pods {
		k.startPod(i)
	}
	k.probed(pods...)
}

// empty fails if the namespace has something of ours.
func (k kubernetes) empty() {
	k.Helper()
	k.run("kubectl get -o name statefulset,deployment,hpa,service,configmap,secret,poddisruptionbudget >left; ! grep linnet left")
}

// follow runs the commands of a guide, and starts the pods where it waits for them.
func (k kubernetes) follow(commands string, pods ...int) {
	k.Helper()
	withPodman := strings.NewReplacer("kubectl exec -it", "podman exec -i", "kubectl exec", "podman exec", " -- ", " ")
	for line := range strings.Lines(strings.TrimSpace(commands)) {
		if strings.Contains(line, "kubectl rollout status statefulset/linnet") {
			k.restart(pods...)
		} else {
			k.run("PATH=$PWD:$PATH; <<<long-enough " + withPodman.Replace(line))
		}
	}
}

// TestManifestsGuide follows the manual to a single broker and to a new cluster, both with the user database.
func TestManifestsGuide(t *testing.T) {
	k := newKubernetes(t)
	k.run(`cp "$DEPLOY"/kubernetes/*.yaml .`)
	k.follow(k.manual("docs/scale/helm.md", "Without Helm", 0), 0)
	k.leave(guideUser + " -h " + address(0))
	k.restart(0)
	k.find(guideUser + " -h " + address(0))
	k.fails("mosquitto_pub -t a -n -h "+address(0), "Connection Refused")
	k.run("kubectl delete -f linnet.yaml; podman rm -f linnet-0; rm -r linnet-0")

	k.follow(k.manual("docs/scale/cluster-operations.md", "Deploying a cluster", 1), 0, 1, 2)
	k.leave(guideUser + " -h " + address(2))
	k.run("podman kill linnet-0")
	k.find(guideUser + " -h " + address(1))
	k.fails("mosquitto_pub -t a -n -h "+address(1), "Connection Refused")
}

// TestManifests upgrades and grows an installation that has a password file.
func TestManifests(t *testing.T) {
	k := newKubernetes(t)
	k.run(`cp "$DEPLOY"/kubernetes/*.yaml .; kubectl apply -f linnet.yaml`)
	setImage := "kubectl set image statefulset/linnet linnet=" + image + ":"
	k.run(setImage + k.version("$OLD"))
	k.restart(0)
	k.run("echo s3cret | podman exec -i linnet-0 linnet passwd add /data/users alice; kubectl set env statefulset/linnet LINNET_ACCESS_PASSWORD_FILE=/data/users")
	k.restart(0)
	k.leave(alice + " -h " + address(0))
	k.run(setImage + k.version("$NEW"))
	k.restart(0)
	k.find(alice + " -h " + address(0))
	k.leave(alice + " -h " + address(0))

	k.run(`./linnet certs --dir machines --machine linnet-0.linnet-headless,linnet-1.linnet-headless,linnet-2.linnet-headless
		mv machines/ca.key .; echo s3cret | ./linnet passwd add machines/users alice
		kubectl create secret generic linnet-machines --from-file machines
		kubectl delete statefulset linnet; kubectl apply -f cluster.yaml
		kubectl set env statefulset/linnet LINNET_ACCESS_PASSWORD_FILE=/machines/users`)
	k.restart(1, 2, 0)
	k.run("podman exec linnet-1 linnet cluster status --wait 2m; podman kill linnet-0")
	k.find(alice + " -h " + address(1))

	// A node that lacks the password file reports that, and leads with the committed one.
	k.run("kubectl set env statefulset/linnet LINNET_ACCESS_PASSWORD_FILE=/machines/nobody")
	k.restart(0)
	k.await("{ podman exec linnet-1 linnet cluster status || true; } | grep '/machines/nobody is invalid'")
	k.await("podman exec linnet-1 linnet cluster transfer linnet-0.linnet-headless:7401")
	k.leave(alice + " -h " + address(0))
	k.fails("mosquitto_pub -t a -n -h "+address(0), "Connection Refused")

	k.run("kubectl delete -f cluster.yaml; kubectl delete secret linnet-machines")
	k.empty()
}
