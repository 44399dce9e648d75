//go:build acceptance

package deploytest

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// kubelet replaces the scheduler and the kubelet. Each pod gets a network namespace with a new address, and each
// container the files of its image as a read-only root. There are no resource limits, network policies or Service
// addresses, and liveness probes restart nothing.
//
// Its directory has images/TAG, and pods/NAMESPACE/NAME with the logs, the file pid and the script exec.
type kubelet struct {
	*shell
	client *http.Client
}

type jsonObject = map[string]any

func startKubelet(s *shell) {
	s.run(`for release in "$OLD" "$NEW"; do
			tag=$(cd "$release"; ls linnet-*.tgz | sed 's/^linnet-//; s/.tgz$//'); mkdir -p images/$tag
			tar -xOf "$release"/*_image_$ARCH.tar --wildcards '*.tar.gz' | tar -xzC images/$tag
			tar -xOf "$release"/*_image_$ARCH.tar --exclude manifest.json --wildcards '*.json' >images/$tag/config.json
		done; cp -al images/$tag images/latest
		install -D "$(command -v kubectl)" images/kubectl/kubectl
		echo '{"config": {"Entrypoint": ["/kubectl"]}}' >images/kubectl/config.json`)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.run("cat api/ca.pem")))
	k := &kubelet{s, &http.Client{Timeout: 15 * time.Second, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 50}}}

	// The API server asks for /containerLogs/NAMESPACE/POD/CONTAINER.
	logs := &http.Server{Addr: "10.89.7.1:10250", Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, filepath.Join(s.dir, "pods", strings.TrimPrefix(r.URL.Path, "/containerLogs"))+".log")
	})}
	go logs.ListenAndServeTLS(s.dir+"/api/server.pem", s.dir+"/api/server.key")
	k.call("POST", "/nodes", json.RawMessage(`{"metadata": {"name": "node"}, "status": {"addresses": [{"type": "InternalIP", "address": "10.89.7.1"}]}}`), nil)

	var wg sync.WaitGroup
	s.Cleanup(func() { wg.Wait(); logs.Close() })
	wg.Go(func() {
		cancels := map[string]context.CancelFunc{}
		for pause(s.Context(), time.Second) {
			var list corev1.PodList
			if !k.call("GET", "/pods", nil, &list) {
				continue
			}
			deleted := maps.Clone(cancels)
			for i := range list.Items {
				pod := &list.Items[i]
				uid := string(pod.UID)
				if pod.DeletionTimestamp == nil {
					delete(deleted, uid)
				}
				if cancels[uid] == nil {
					ctx, cancel := context.WithCancel(s.Context())
					cancels[uid] = cancel
					p := &podRunner{k: k, pod: pod, number: 1 + len(cancels), dir: filepath.Join(s.dir, "pods", pod.Namespace, pod.Name), versions: map[string]string{}}
					wg.Go(func() { p.run(ctx) })
				}
			}
			for _, cancel := range deleted {
				cancel()
			}
		}
	})
}

// pause waits, and reports whether the context is still active.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// call reports whether a request to the API server succeeded.
func (k *kubelet) call(method, path string, in, out any) bool {
	var body []byte
	if in != nil {
		body, _ = json.Marshal(in)
	}
	r, _ := http.NewRequest(method, "https://127.0.0.1:6443/api/v1"+path, bytes.NewReader(body))
	r.Header.Set("Authorization", "Bearer token")
	if method == "PATCH" {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := k.client.Do(r)
	if err == nil {
		defer response.Body.Close()
		defer io.Copy(io.Discard, response.Body)
	}
	if err != nil || response.StatusCode >= http.StatusInternalServerError {
		k.Log("retrying", method, path, err)
		return pause(k.Context(), time.Second) && k.call(method, path, in, out)
	}
	return response.StatusCode < 300 && (out == nil || json.NewDecoder(response.Body).Decode(out) == nil)
}

// podRunner runs one pod.
type podRunner struct {
	k        *kubelet
	pod      *corev1.Pod
	number   int
	dir      string
	versions map[string]string // of the Secrets and ConfigMaps in the volumes
}

func (p *podRunner) call(method, path string, in, out any) bool {
	return p.k.call(method, "/namespaces/"+p.pod.Namespace+"/"+path, in, out)
}

func (p *podRunner) sh(format string, args ...any) {
	if out, err := p.k.try(fmt.Sprintf(format, args...)); err != nil {
		p.k.Errorf("%s: %v\n%s", p.dir, err, out)
	}
}

func (p *podRunner) ip() string { return fmt.Sprint("10.89.7.", p.number) }

func (p *podRunner) run(ctx context.Context) {
	path, spec := "pods/"+p.pod.Name, &p.pod.Spec
	p.call("POST", path+"/binding", jsonObject{"metadata": jsonObject{"name": p.pod.Name}, "target": jsonObject{"name": "node"}}, nil)
	p.sh(`rm -rf %[1]s/{volumes,roots}; mkdir -p %[1]s/{volumes,roots}; n=p%[2]d; ip netns add $n; ip link add $n master pods up type veth peer name eth0 netns $n
		ip -n $n addr add %[3]s/24 dev eth0; ip -n $n link set eth0 up; ip -n $n link set lo up`, p.dir, p.number, p.ip())
	for ; ctx.Err() == nil; pause(ctx, 3*time.Second) {
		if !p.syncVolumes() {
			continue
		}
		phase := corev1.PodSucceeded
		for i, c := range slices.Concat(spec.InitContainers, spec.Containers) { // only Jobs have several
			if p.runContainer(ctx, &c) != nil {
				if phase = corev1.PodFailed; i < len(spec.InitContainers) {
					break
				}
			}
		}
		if spec.RestartPolicy == corev1.RestartPolicyNever {
			p.report(phase, false, false)
			<-ctx.Done()
		} else {
			p.report(corev1.PodRunning, false, false)
		}
	}
	p.sh("ip link del p%d; ip netns del p%[1]d", p.number)
	p.call("DELETE", path, jsonObject{"gracePeriodSeconds": 0, "preconditions": jsonObject{"uid": p.pod.UID}}, nil)
}

func (p *podRunner) report(phase corev1.PodPhase, started, ready bool) {
	p.call("PATCH", "pods/"+p.pod.Name+"/status", jsonObject{"status": jsonObject{
		"phase": phase, "podIP": p.ip(), "podIPs": []corev1.PodIP{{IP: p.ip()}},
		"conditions":        []jsonObject{{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[ready], "lastTransitionTime": time.Now()}},
		"containerStatuses": []corev1.ContainerStatus{{Name: p.pod.Spec.Containers[0].Name, Started: &started, Ready: ready}},
	}}, nil)
}

// read returns the data of a Secret or a ConfigMap, and its version, which is empty if it does not exist.
func (p *podRunner) read(resource, name string) (data map[string]string, version string) {
	if resource == "configmaps" {
		var m corev1.ConfigMap
		p.call("GET", "configmaps/"+name, nil, &m)
		return m.Data, m.ResourceVersion
	}
	var secret corev1.Secret
	p.call("GET", "secrets/"+name, nil, &secret)
	data = map[string]string{}
	for key, value := range secret.Data {
		data[key] = string(value)
	}
	return data, secret.ResourceVersion
}

// syncVolumes creates or updates the volumes, and reports whether all their sources exist.
func (p *podRunner) syncVolumes() bool {
	for _, v := range p.pod.Spec.Volumes {
		dir, group := p.dir+"/volumes/"+v.Name, *p.pod.Spec.SecurityContext.FSGroup
		var files map[string]string
		version := string(p.pod.UID) + v.Name
		switch {
		case v.Secret != nil:
			files, version = p.read("secrets", v.Secret.SecretName)
		case v.Projected != nil: // of optional Secrets
			files = map[string]string{}
			for _, source := range v.Projected.Sources {
				data, sourceVersion := p.read("secrets", source.Secret.Name)
				maps.Copy(files, data)
				version += "-" + sourceVersion
			}
		case v.ConfigMap != nil:
			files, version = p.read("configmaps", v.ConfigMap.Name)
		case v.PersistentVolumeClaim != nil:
			var claim corev1.PersistentVolumeClaim
			path := "persistentvolumeclaims/" + v.PersistentVolumeClaim.ClaimName
			if p.call("GET", path, nil, &claim) && claim.DeletionTimestamp == nil {
				version = string(claim.UID)
			} else {
				version = ""
			}
		}
		switch {
		case version == "":
			return false
		case version == p.versions[v.Name]:
		case files == nil:
			p.sh(`install -d -g %d -m 2775 disks/%s; ln -sfT "$PWD"/disks/%[2]s %s`, group, version, dir)
		default: // all files change at once, through the link ..data
			os.MkdirAll(dir+"/.."+version, 0o755)
			for name, text := range files {
				os.WriteFile(dir+"/.."+version+"/"+name, []byte(text), 0o440)
				os.Symlink("..data/"+name, dir+"/"+name)
			}
			p.sh("cd %s; chgrp -R %d ..%s; ln -s ..%[3]s ..next; mv -T ..next ..data", dir, group, version)
		}
		p.versions[v.Name] = version
	}
	return true
}

// environment returns a container's variables, and its arguments with their references expanded.
func (p *podRunner) environment(c *corev1.Container) (env, args []string) {
	values := map[string]string{"KUBERNETES_SERVICE_HOST": "10.89.7.1", "KUBERNETES_SERVICE_PORT": "6443"}
	expand := func(text string) string {
		for name, value := range values {
			text = strings.ReplaceAll(text, "$("+name+")", value)
		}
		return text
	}
	for _, from := range c.EnvFrom {
		data, _ := p.read("secrets", from.SecretRef.Name)
		for key, value := range data {
			values[from.Prefix+key] = value
		}
	}
	for _, v := range c.Env {
		optional := func(resource, name, key string) {
			if data, _ := p.read(resource, name); data[key] != "" {
				values[v.Name] = data[key]
			}
		}
		switch from := v.ValueFrom; {
		case from == nil:
			values[v.Name] = expand(v.Value)
		case from.SecretKeyRef != nil:
			optional("secrets", from.SecretKeyRef.Name, from.SecretKeyRef.Key)
		case from.ConfigMapKeyRef != nil:
			optional("configmaps", from.ConfigMapKeyRef.Name, from.ConfigMapKeyRef.Key)
		case from.FieldRef.FieldPath == "metadata.name":
			values[v.Name] = p.pod.Name
		}
	}
	for name, value := range values {
		env = append(env, name+"="+value)
	}
	for _, arg := range c.Args {
		args = append(args, expand(arg))
	}
	return env, args
}

// prepareRoot creates a container's root directory, and returns the commands that mount its volumes.
func (p *podRunner) prepareRoot(c *corev1.Container, root string) (mounts string) {
	tag, ours := strings.CutPrefix(c.Image, image+":")
	if !ours {
		tag = "kubectl"
	}
	p.sh(`[ -e %[1]s ] || cp -al images/%[2]s %[1]s; cd %[1]s; mkdir -p etc proc; echo 127.0.0.1 localhost >etc/hosts
		printf 'nameserver 10.89.7.1\nsearch %[3]s.svc.cluster.local\noptions ndots:5\n' >etc/resolv.conf`, root, tag, p.pod.Namespace)
	if p.pod.Spec.AutomountServiceAccountToken == nil {
		p.sh(`d=%s/var/run/secrets/kubernetes.io/serviceaccount; install -D api/ca.pem $d/ca.crt; printf %s >$d/namespace
			kubectl -n %[2]s create token %s >$d/token`, root, p.pod.Namespace, p.pod.Spec.ServiceAccountName)
	}
	mounts = fmt.Sprintf("mount --bind -o ro %s %[1]s; mount -t proc proc %[1]s/proc\n", root)
	for _, m := range c.VolumeMounts {
		os.MkdirAll(root+m.MountPath, 0o755)
		mounts += fmt.Sprintf("mount --bind -o %s %s/volumes/%s %s\n", map[bool]string{false: "rw", true: "ro"}[m.ReadOnly], p.dir, m.Name, root+m.MountPath)
	}
	return mounts
}

func (p *podRunner) runContainer(ctx context.Context, c *corev1.Container) error {
	root := p.dir + "/roots/" + c.Name
	mounts := p.prepareRoot(c, root)
	var defaults struct {
		Config struct {
			Entrypoint, Env []string
			WorkingDir      string
		}
	}
	text, _ := os.ReadFile(root + "/config.json")
	json.Unmarshal(text, &defaults)
	env, args := p.environment(c)
	enter := "env -i"
	for _, v := range slices.Concat(defaults.Config.Env, env) {
		enter += " '" + strings.ReplaceAll(v, "'", `'\''`) + "'"
	}
	security := p.pod.Spec.SecurityContext
	enter += fmt.Sprintf(` /usr/bin/nsenter --net=/run/netns/p%d /usr/bin/unshare -R %s -w %s -S %d -G %d "$@"`,
		p.number, root, cmp.Or(defaults.Config.WorkingDir, "/"), *security.RunAsUser, *security.RunAsGroup)

	cmd := exec.CommandContext(ctx, "sh", slices.Concat([]string{"-ec", mounts + "exec " + enter, "sh"}, defaults.Config.Entrypoint, args)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = time.Duration(*p.pod.Spec.TerminationGracePeriodSeconds) * time.Second
	log, _ := os.Create(p.dir + "/" + c.Name + ".log")
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	if c.Stdin {
		cmd.StdinPipe()
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	os.WriteFile(p.dir+"/pid", fmt.Append(nil, cmd.Process.Pid), 0o644)
	os.WriteFile(p.dir+"/exec", fmt.Appendf(nil, "exec nsenter -t %d -m -p %s\n", cmd.Process.Pid, enter), 0o644)
	running, exited := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { p.probe(running, c) })
	defer wg.Wait()
	defer exited()
	return cmd.Wait()
}

// probe reports a running container's status, and keeps its volumes up to date.
func (p *podRunner) probe(ctx context.Context, c *corev1.Container) {
	passes := func(probe *corev1.Probe) bool {
		return probe == nil || exec.CommandContext(ctx, "sh", append([]string{p.dir + "/exec"}, probe.Exec.Command...)...).Run() == nil
	}
	p.report(corev1.PodRunning, false, false)
	for pause(ctx, time.Second) {
		if passes(c.StartupProbe) && passes(c.LivenessProbe) {
			break
		}
	}
	p.report(corev1.PodRunning, ctx.Err() == nil, false)
	for ready, failures := false, int32(0); ctx.Err() == nil; pause(ctx, 3*time.Second) {
		if failures++; passes(c.ReadinessProbe) {
			failures = 0
		}
		if now := failures == 0 || ready && failures < c.ReadinessProbe.FailureThreshold; now != ready {
			ready = now
			p.report(corev1.PodRunning, true, ready)
		}
		if p.syncVolumes(); failures == 0 {
			pause(ctx, 12*time.Second) // probes would otherwise use most of the test's CPU time
		}
	}
}
