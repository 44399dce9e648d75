//go:build acceptance

//acceptance:part helm

package deploytest

import (
	"fmt"
	"strings"
	"testing"
)

// helmFunctions are defined in each command. The test's kubelet has no streaming API for "kubectl exec", and updates Secrets within seconds.
const helmFunctions = `
kubectl() {
	[ "$1" = exec ] || { command kubectl "$@"; return; }
	shift; [[ $1 != -i* ]] || shift
	sh "pods/$1/exec" "${@:3}"
}
sleep() { command sleep $(($1 / 6)); }
address() { kubectl get pod "$@" -o jsonpath='{..podIP}'; }
`

const (
	helmInstall    = "helm install linnet $CHART --wait --set minReadySeconds=3,"
	helmInstallOld = `helm install linnet "$OLD"/linnet-*.tgz --wait --set `
	helmUpgrade    = "helm upgrade linnet $CHART --reset-then-reuse-values --set minReadySeconds=3 "
	helmHealthy    = "kubectl rollout status statefulset/linnet; kubectl exec linnet-0 -- linnet cluster status --wait 2m"
	helmProcedures = "docs/scale/helm.md"
	podIDs         = "kubectl get pod -l app.kubernetes.io/name=linnet -o jsonpath='{.items[*].metadata.uid} {..deletionTimestamp}'"
	edgePod        = "-l app.kubernetes.io/name=linnet-edge"
)

// TestHelm runs each scenario in its own namespace of one control plane.
func TestHelm(t *testing.T) {
	plane := newShell(t)
	plane.run("ip link add pods address 02:00:00:00:07:01 up type bridge; ip addr add 10.89.7.1/24 dev pods")
	plane.startAPIServer()
	plane.start("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --flex-volume-plugin-dir flex " +
		"--controllers statefulset,deployment,replicaset,job,endpoint,endpointslice,garbagecollector,disruption,pvc-protection,root-ca-cert-publisher")
	plane.put("Corefile", ".:53 {\n bind 10.89.7.1\n kubernetes cluster.local {\n  kubeconfig kubeconfig c\n }\n cache 30\n}\n")
	plane.start("coredns -conf Corefile")
	plane.put("functions", helmFunctions)
	startKubelet(plane)
	for name, scenario := range map[string]func(*shell){
		"growth": helmGrowth, "checks": helmChecks, "recovery": helmRecovery, "edge": helmEdge, "template": helmTemplate, "production": helmProduction,
		"secrets": helmSecrets, "canceled": helmCanceledGrowth, "guide": helmGuide,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			s.extra = 2 * patience // a procedure has several rollouts
			s.prefix = []string{"env", "HOME=" + s.dir, "KUBECONFIG=" + s.dir + "/kubeconfig", "BASH_ENV=" + plane.dir + "/functions"}
			s.run(fmt.Sprintf(`cp %[1]s/kubeconfig .; ln -s %[1]s/linnet; ln -s %[1]s/pods/%[2]s pods; kubectl config set-context c --namespace %[2]s
				kubectl create namespace %[2]s; kubectl label namespace %[2]s pod-security.kubernetes.io/enforce=restricted`, plane.dir, name))
			s.atEnd("kubectl get pod; tail -n 8 pods/*/*.log || true; kubectl delete statefulset,deployment --all")
			scenario(s)
		})
	}
}

// podLogin returns the flags with which the user that has the generated password connects to a pod.
func podLogin(s *shell) func(pod string) string {
	password := s.run(`kubectl get secret linnet-users -o go-template='{{index .data "password-linnet" | base64decode}}'`)
	return func(pod string) string { return "-u linnet -P " + password + " -h $(address " + pod + ")" }
}

// refused checks that a command fails, and changes neither the StatefulSet nor a pod.
func (s *shell) refused(script string, want ...string) {
	s.Helper()
	const state = podIDs + "; kubectl get statefulset linnet -o jsonpath='{.metadata.generation}'"
	before := s.run(state)
	if s.fails(script, want...); s.run(state) != before {
		s.Fatalf("%s\nchanged the pods", script)
	}
}

// helmGuide follows the manual to a user in the user database, who must survive an upgrade.
func helmGuide(s *shell) {
	commands := strings.Replace(s.manual("docs/scale/helm.md", "Helm chart", 0), "oci://ghcr.io/linnetmq/charts/linnet", "$CHART --set minReadySeconds=3", 1)
	s.run("exec <<<long-enough; " + commands)
	const host = " -h $(address linnet-0)"
	s.leave(guideUser + host)
	s.run(helmUpgrade + "--set config.log.level=debug; kubectl rollout status statefulset/linnet")
	s.find(guideUser + host)
	s.refused("helm upgrade linnet $CHART --set minReadySeconds=3", "would turn off the user database")
	s.fails("mosquitto_pub -t a -m b"+host, "Connection Refused")
}

// helmGrowth grows a single broker of the previous chart to three and five nodes.
func helmGrowth(s *shell) {
	s.run(helmInstallOld + "replicas=1")
	at := podLogin(s)
	s.leave(at("linnet-0"))
	s.run(helmUpgrade + "--set replicas=3 --wait; " + helmHealthy)
	s.find(at("linnet-2"))
	s.overwrite(at("linnet-1"))
	s.refused(helmUpgrade+"--set replicas=1", "keep replicas=3")

	// Without the check before a rollback, the broker itself must protect the data.
	s.run("helm rollback linnet 1 --no-hooks")
	s.await("kubectl logs linnet-0 | grep 'belongs to a cluster'")
	s.run(helmUpgrade + "--set replicas=3 --wait; " + helmHealthy)
	s.run("mosquitto_sub -t retained -C 1 -W 30 "+at("linnet-0"), "overwritten")

	s.leave(at("linnet-0"))
	for line := range strings.Lines(s.run(helmUpgrade+"--set replicas=5", "cluster add")) {
		if _, command, _ := strings.Cut(line, " exec "); strings.Contains(command, "cluster add") {
			s.await("kubectl exec " + command)
		}
	}
	s.run(helmHealthy + "; kill -STOP $(cat pods/linnet-0/pid) $(cat pods/linnet-1/pid)")
	s.find(at("linnet-4"))

	// Earlier charts generated a certificate for only three pods.
	s.run(`kill -CONT $(cat pods/linnet-0/pid) $(cat pods/linnet-1/pid)
		./linnet certs --dir three --host linnet-0.linnet-headless,linnet-1.linnet-headless,linnet-2.linnet-headless
		kubectl patch secret linnet-machines -p "data: {tls.crt: $(base64 -w0 three/server.pem)}"`)
	s.fails(helmUpgrade+"--set checks.quorum=false", "covers only three data nodes")
}

// helmSecrets turns a generated Secret of the previous chart into an existing one, as for a move to Argo CD.
func helmSecrets(s *shell) {
	s.run(helmInstallOld + "replicas=1")
	at := podLogin(s)
	s.leave(at("linnet-0"))
	const (
		adopt  = helmUpgrade + "--set auth.existingSecret=linnet-users; kubectl get secret linnet-users"
		remedy = "kubectl annotate secret linnet-users helm.sh/resource-policy=keep"
	)
	s.run("kubectl annotate secret linnet-users helm.sh/resource-policy-")
	s.refused(adopt, remedy)
	s.run(remedy + "; " + adopt + "; kubectl rollout status statefulset/linnet")
	s.find(at("linnet-0"))
}

// helmCanceledGrowth returns to a single broker before the first pod has joined the others, and grows again later.
func helmCanceledGrowth(s *shell) {
	s.run(helmInstall + "replicas=1")
	at := podLogin(s)
	s.run(helmUpgrade + "--set replicas=3,growth.enabled=false")
	s.await("kubectl exec linnet-1 -- linnet healthcheck; kubectl exec linnet-2 -- linnet healthcheck")
	s.run("helm rollback linnet 1 --no-hooks --wait; kubectl wait --for=delete pod/linnet-1 pod/linnet-2 --timeout 2m")
	s.leave(at("linnet-0"))
	s.run(helmUpgrade + "--set replicas=3 --wait; " + helmHealthy)
	s.find(at("linnet-2"))
}

func helmChecks(s *shell) {
	s.run(helmInstall + "replicas=1")
	at := podLogin(s)
	s.run(helmUpgrade + "--set replicas=3 --wait; " + helmHealthy)
	s.leave(at("linnet-0"))
	s.refused("helm rollback linnet 1", "keep replicas=3")
	s.run("helm rollback linnet 2")
	const typo = helmUpgrade + "--set config.limits.maximum_client=5000"
	s.refused(typo, "maximum_clients")

	// Without the check, only the first pod to be updated gets the typo.
	s.run(typo + ",checks.config=false")
	s.await("kubectl logs linnet-2 | grep maximum_client")
	pid := s.run("cat pods/linnet-0/pid")
	s.run("command sleep 20; kill -KILL " + pid) // after the kubelet has updated the volumes
	s.await("[ $(cat pods/linnet-0/pid) != " + pid + " ]")
	s.find(at("linnet-0"))
	s.run("helm rollback linnet 2 --wait; " + helmHealthy)

	s.run("kill -STOP $(cat pods/linnet-0/pid); kubectl wait --for=condition=Ready=false pod/linnet-0 --timeout 2m")
	s.refused(helmUpgrade+"--set config.log.level=debug", "linnet-0 is not ready")
	s.refused("helm rollback linnet 2", "linnet-0.linnet-headless")
	s.run("kill -CONT $(cat pods/linnet-0/pid)")

	s.leave(at("linnet-1"))
	s.run("helm uninstall linnet --wait --cascade foreground; " + helmInstall + "replicas=3")
	s.find(at("linnet-2"))
}

func helmRecovery(s *shell) {
	s.run(helmInstall + "replicas=3")
	at := podLogin(s)
	s.leave(at("linnet-0"))
	s.run(s.manual(helmProcedures, "Back up", 0))
	s.overwrite(at("linnet-0"))
	s.run(s.manual(helmProcedures, "Restore", 0) + helmHealthy)
	s.find(at("linnet-2"))

	s.leave(at("linnet-0"))
	s.run(helmHealthy + "; kubectl delete pvc data-linnet-0 data-linnet-2 --wait=false; kill -KILL $(cat pods/linnet-0/pid) $(cat pods/linnet-2/pid)")
	s.run("kubectl wait --for=condition=Ready=false pod/linnet-1 --timeout 2m")
	s.run(s.manual(helmProcedures, "Recover from a lost quorum", 0))
	s.find(at("linnet-0"))

	s.refused(helmUpgrade+"--set persistence.size=20Gi", "--cascade=orphan")
	before := s.run(podIDs)
	if s.run(s.manual(helmProcedures, "Enlarge the volumes", 0)); s.run(podIDs) != before {
		s.Error("enlarging the volumes restarted a pod")
	}
}

// helmEdge upgrades a cluster of the previous chart that has an edge node, and replaces the certificates.
func helmEdge(s *shell) {
	s.run(helmInstallOld + "replicas=3,edge.enabled=true,edge.replicas=1,edge.drainSeconds=1")
	at := podLogin(s)
	s.leave(at(edgePod))
	const certificates = `kubectl get secret linnet-machines linnet-edge -o jsonpath='{..data.ca\.crt} {..data.tls\.crt}'`
	before := s.run(certificates)
	s.run("helm upgrade linnet $CHART --reuse-values --set minReadySeconds=3 --wait; " + helmHealthy)
	if s.find(at(edgePod)); s.run(certificates) != before {
		s.Error("the upgrade changed the certificates")
	}
	s.fails("mosquitto_pub -t a -m b -h $(address "+edgePod+")", "Connection Refused")

	s.leave(at(edgePod))
	pods := s.run(podIDs)
	s.run(s.manual(helmProcedures, "Rotate the CA", 0))
	after := s.run(certificates)
	for old := range strings.FieldsSeq(before) {
		if strings.Contains(after, old[:200]) || s.run(podIDs) != pods {
			s.Fatal("the rotation left an old certificate, or restarted a pod")
		}
	}
	s.refused("helm rollback linnet 1", "release has no 1 version")
	s.run("kubectl delete pod linnet-1; kubectl delete pod " + edgePod + "; " + helmHealthy)
	s.find(at(edgePod))

	name := s.await(`kubectl exec linnet-0 -- linnet cluster status --wait 2m | awk '$2 == "serving" { print $4 }' | grep edge-`)
	s.run("kubectl exec linnet-0 -- linnet cluster revoke " + name)
	s.await("kubectl logs " + edgePod + " | grep 'has been revoked'")
	s.run("kubectl delete secret linnet-edge; " + helmUpgrade + "; kubectl rollout restart statefulset/linnet deployment/linnet-edge; " + helmHealthy)
	s.leave(at(edgePod))
}

// syncScript follows Argo CD: it renders the chart without the API server, runs the hooks for installations and
// upgrades in the order of their weights, and applies the rest if they succeed.
// https://argo-cd.readthedocs.io/en/stable/user-guide/helm/#helm-hooks
const syncScript = `
rm -rf out; mkdir out; cd out
helm template linnet $CHART --set minReadySeconds=3 "$@" | csplit -sz - '/^---$/' '{*}'
cat $(grep -l hook-weight xx*) | kubectl replace --force -f -
job=$(kubectl replace --force -o name -f $(grep -l 'hook: pre-upgrade$' xx*) | tail -n 1)
kubectl wait --for=jsonpath='{.status.conditions[0].status}'=True $job --timeout 2m
kubectl logs $job --all-containers
[ "$(kubectl get $job -o jsonpath='{.status.succeeded}')" = 1 ]
cat $(grep -L helm.sh/hook xx*) | kubectl apply -f -
kubectl rollout status statefulset/linnet
`

func helmTemplate(s *shell) {
	s.put("sync", syncScript)
	const sync = "bash -eu -o pipefail sync "
	s.run(sync)
	at := podLogin(s)
	s.leave(at("linnet-0"))
	s.refused(sync, "set auth.existingSecret=linnet-users")
	const grow = sync + "--set replicas=3,auth.existingSecret=linnet-users"
	s.run(grow + "; " + helmHealthy)
	s.refused(grow, "set cluster.existingSecret")

	s.put("values.yaml", s.manual("docs/scale/helm.md", "Argo CD and helm template", 0))
	const stable = sync + "-f ../values.yaml --set replicas="
	before := s.run(podIDs)
	s.run("kubectl delete job --all; " + stable + "3; mv out first; " + stable + "3; diff -r first out; kubectl wait --for=condition=Complete job --all --timeout 2m")
	if s.run(podIDs) != before {
		s.Error("a sync without changes restarted a pod")
	}
	s.refused(stable+"1", "keep replicas=3")
	s.refused(stable+"3,config.limits.maximum_client=1", "maximum_clients")
	s.run("kill -STOP $(cat pods/linnet-0/pid)")
	s.refused(stable+"3,config.log.level=debug", "linnet-0.linnet-headless")
	s.find(at("linnet-2"))
	s.run("kill -CONT $(cat pods/linnet-0/pid)")
}

// helmProduction goes from one data node with edge nodes to the manual's production values.
func helmProduction(s *shell) {
	s.put("crd.yaml", `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: servicemonitors.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  scope: Namespaced
  names: {kind: ServiceMonitor, plural: servicemonitors}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]`)
	s.put("values.yaml", s.manual("docs/scale/helm.md", "Production values", 1))
	s.run(`kubectl apply -f crd.yaml; ./linnet certs --dir tls --host mqtt.example.com
		kubectl create secret tls linnet-tls --cert tls/server.pem --key tls/server.key
		PASSWORD=for-metrics; ` + s.manual("docs/scale/helm.md", "Production values", 0))
	s.run(helmInstall + "edge.enabled=true,edge.replicas=1,edge.drainSeconds=1,persistence.size=20Gi")
	s.run(helmUpgrade + "--set edge.enabled=false,edge.autoscaling.enabled=true --dry-run=server | grep LINNET_CLUSTER_ADDRESS")
	s.run(helmUpgrade + "-f values.yaml --wait; " + helmHealthy)
	publish := "mosquitto_pub -V 5 -q 1 -m m -p 8883 --cafile tls/ca.pem --insecure " + podLogin(s)(edgePod) + " -t "
	s.await(`out=$(` + publish + `devices/linnet/a 2>&1); echo "$out"; [ -z "$out" ]`)
	s.run(publish+"other", "Not authorized")

	s.run("kubectl get servicemonitor linnet -o jsonpath='{..scheme} {..password.name} {..scope}'", `https https linnet-prometheus linnet-prometheus ["node"]`)
	targets := strings.Fields(s.run("kubectl get endpointslice -l kubernetes.io/service-name=linnet-metrics -o jsonpath='{..addresses[0]}'"))
	if len(targets) != 4 {
		s.Errorf("scrape targets: %v", targets)
	}
	for _, ip := range targets {
		curl := "curl -fsS --noproxy '*' --cacert tls/ca.pem --resolve mqtt.example.com:8081:" + ip + " https://mqtt.example.com:8081"
		const login = " -u prometheus:for-metrics"
		s.run(curl+"/metrics"+login, "linnet_clients_connected")
		s.run(curl+"/metrics?scope=node"+login, "linnet_node_has_leader 1")
		s.fails(curl+"/metrics", "401")
		s.fails(curl+"/api/v1/clients"+login, "403")
	}
	s.refused(helmUpgrade+"--set auth.acl=nonsense", "/config/acl")
	s.run(helmUpgrade + "--set 'auth.acl=allow username * 3 other' --wait")
	s.await(`out=$(` + publish + `other 2>&1); echo "$out"; [ -z "$out" ]`)
}
