import { hook } from "barbless";

const rules = [{ apiGroups: ["apps"], apiVersions: ["v1"], resources: ["deployments"], operations: ["CREATE"] }];

hook("validate", { kubernetesValidating: [{ name: "replicas.example.com", rules }] }, ({ review }) => {
  if (review.request().object.spec.replicas > 10) review.deny("too many replicas");
  else review.allow({ warnings: ["prefer 3 replicas"] });
});

hook("mutate", { kubernetesMutating: [{ name: "defaults.example.com", rules }] }, ({ review }) => {
  review.allow({ object: { ...review.request().object, spec: { replicas: 3 } } });
});

const conversions = [{ fromVersion: "v1", toVersion: "v2" }, { fromVersion: "v2", toVersion: "v1" }];

hook("convert", { kubernetesCustomResourceConversion: [{ name: "baskets", crdName: "baskets.example.com", conversions }] }, ({ review }) => {
  const { objects, desiredAPIVersion } = review.request();
  review.converted(objects.map((it) => ({ ...it, apiVersion: desiredAPIVersion })));
});
