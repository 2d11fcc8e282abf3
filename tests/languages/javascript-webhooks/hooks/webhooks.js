import { hook } from "barbless";

const rules = [{ apiGroups: ["apps"], apiVersions: ["v1"], resources: ["deployments"], operations: ["CREATE"] }];

hook("validate", { kubernetesValidating: [{ name: "replicas.example.com", rules }] }, ({ review }) => {
  if (review.request().object.spec.replicas > 10) review.deny("too many replicas");
  else review.allow({ warnings: ["prefer 3 replicas"] });
});

hook("mutate", { kubernetesMutating: [{ name: "defaults.example.com", rules }] }, ({ review }) => {
  review.allow({ object: { ...review.request().object, spec: { replicas: 3 } } });
});
