// Queues and schedules, of everything or of one application.

import type { List, Queue, ApplicationRow as Row, Scheduling } from "../../api/documents";
import { useNamespaced } from "../../api/namespaced";
import { type Resource, useResource } from "../../api/resource";
import { type Subject, apiPath, ownerOfQueue, spelled } from "../../api/subject";
import { FallbackNote, NamespaceInput, Search } from "../../components/filters";
import { PageHeader } from "../../components/layout";
import { Warning } from "../../components/loaded";
import { useFilters } from "../../router";
import { Queues } from "./queues";
import { Schedules } from "./schedules";

/** Either part may be forbidden while the other is not. */
function joined<T>(applications: Resource<List<T>>, modules: Resource<List<T>>): Resource<List<T>> {
  if (!applications.data && !(applications.error?.isForbidden && modules.data)) return applications;
  return {
    data: { items: [...(applications.data?.items ?? []), ...(modules.data?.items ?? [])] },
    error: applications.error,
  };
}

export function QueuesScreen() {
  const namespace = useFilters()("namespace");
  const queues = useNamespaced<Queue>("queues", namespace);
  const scheduler = useNamespaced<Scheduling>("scheduler", namespace);
  const hasModules = useResource<List<Row>>("/api/ui/modules", { once: true }).data?.items.length && !namespace;
  const moduleQueues = useResource<List<Queue>>(hasModules ? "/api/v1/modules/queues" : null);
  const moduleScheduler = useResource<List<Scheduling>>(hasModules ? "/api/v1/modules/scheduler" : null);
  const chosen = namespace || queues.fallback;
  const scope = chosen ? ["-n", chosen] : ["-A"];
  const known = queues.data?.items.map((queue) => ownerOfQueue(queue.name)?.namespace ?? null) ?? [];
  return (
    <>
      <PageHeader
        title="Queues and schedules"
        actions={
          <>
            <Search label="Search" />
            <NamespaceInput known={known} fallback={queues.fallback} />
          </>
        }
      />
      <FallbackNote fallback={queues.fallback} />
      <Warning
        error={moduleQueues.error ?? moduleScheduler.error}
        title="Cannot load the queues and schedules of modules"
      />
      <Queues resource={joined(queues, moduleQueues)} scope={scope} />
      <Schedules resource={joined(scheduler, moduleScheduler)} scope={scope} />
    </>
  );
}

export function QueuesOfSubject({ subject }: { subject: Subject }) {
  const scope = [spelled(subject)];
  return (
    <>
      <Queues resource={useResource(apiPath(subject, "queues"))} scope={scope} />
      <Schedules resource={useResource(apiPath(subject, "scheduler"))} scope={scope} />
    </>
  );
}
