# The output of deploy/helm (95f3d96a1bf6); test/README.md says how to renew it.
---
# Source: quorate/templates/setup.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate-setup
---
# Source: quorate/templates/setup.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-setup
data:
  setup.mjs: |
    // The chart's setup job. It makes the objects that must outlast every rendering of the chart: the
    // random values that Helm does not make, and the record that the cluster exists.
    import { randomBytes } from "node:crypto";
    import { readFileSync } from "node:fs";
    import { setTimeout as delay } from "node:timers/promises";

    const [namespace, release, ...values] = process.argv.slice(2);
    const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port } = process.env;
    const server = `https://${host.includes(":") ? `[${host}]` : host}:${port}`;
    const token = readFileSync(new URL("token", import.meta.url), "utf8");
    const endMillis = Date.now() + 120_000;

    /** Reads an object of the namespace, or applies one. @returns The object; undefined if there is none. */
    async function call(group, path, object) {
      const response = await fetch(`${server}/${group}/namespaces/${namespace}/${path}`, {
        headers: { authorization: `Bearer ${token}`, "content-type": "application/apply-patch+yaml" },
        signal: AbortSignal.timeout(30_000),
        ...(object && { method: "PATCH", body: JSON.stringify(object) }),
      });
      if (response.ok) return await response.json();
      if (response.status === 404 && object === undefined) return undefined;
      throw new Error(`The API server refuses ${path}: ${await response.text()}`);
    }

    async function apply(kind, name, fields) {
      const path = `${kind.toLowerCase()}s/${name}?fieldManager=quorate&force=true`;
      await call("api/v1", path, { apiVersion: "v1", kind, metadata: { name }, ...fields });
      process.stdout.write(`Wrote the ${kind} ${name}.\n`);
    }

    // Each value is given as SECRET/KEY.
    const places = values.map((value) => value.split("/"));
    for (const secret of new Set(places.map(([name]) => name))) {
      const keys = places.filter(([name]) => name === secret).map(([, key]) => key);
      const stored = (await call("api/v1", `secrets/${secret}`))?.data;
      if (keys.every((key) => stored?.[key])) continue;
      const make = () => btoa(randomBytes(20).toString("hex"));
      const entries = keys.map((key) => [key, stored?.[key] ?? make()]);
      await apply("Secret", secret, { data: Object.fromEntries(entries) });
    }

    // An aggregator that runs alone has no members.
    if (release === "") process.exit();

    // A member that is ready shows that the cluster exists; a failed installation shows nothing.
    while (!(await call("apis/apps/v1", `statefulsets/${release}`))?.status.readyReplicas) {
      if (Date.now() > endMillis) throw new Error(`No member of ${release} is ready; see their logs`);
      await delay(1_000);
    }
    await apply("ConfigMap", `${release}-state`, { data: { cluster: "existing" } });
---
# Source: quorate/templates/setup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-setup
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [quorate], verbs: [get] }
  - { apiGroups: [""], resources: [configmaps], resourceNames: [quorate-state], verbs: [create, patch] }
  - { apiGroups: [""], resources: [secrets], resourceNames: ["quorate-token-prometheus","quorate-token-traefik"], verbs: [get, create, patch] }
---
# Source: quorate/templates/setup.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-setup
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: quorate-setup }
subjects:
  - { kind: ServiceAccount, name: quorate-setup, namespace: "quorate" }
---
# Source: quorate/templates/setup.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate-setup-8bff3ca8
spec:
  # Each attempt waits two minutes for the members.
  backoffLimit: 30
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-setup
    spec:
      automountServiceAccountToken: false
      # The variables of the services, such as QUORATE_PORT, would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 1
      restartPolicy: OnFailure
      serviceAccountName: quorate-setup
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: setup
          image: "quorate:0.7.0"
          command: ["node","/etc/quorate/setup/setup.mjs","quorate","quorate","quorate-token-prometheus/token","quorate-token-traefik/token"]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODE_COMPILE_CACHE, value: /tmp/compile-cache }
            - { name: NODE_EXTRA_CA_CERTS, value: /etc/quorate/setup/ca.crt }
          resources:
            requests:
              cpu: 10m
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: tmp, mountPath: /tmp }
            - { name: setup, mountPath: /etc/quorate/setup, readOnly: true }
      volumes:
        - { name: tmp, emptyDir: {} }
        - name: setup
          projected:
            sources:
              - configMap: { name: quorate-setup }
              - configMap: { name: kube-root-ca.crt }
              - serviceAccountToken: { path: token }
