// The dialog for `barbless run`.

import { useEffect, useState } from "preact/hooks";
import { ApiError, parse, request } from "../../api/client";
import type { ActionInfo, ActionStatus, List } from "../../api/documents";
import type { Resource } from "../../api/resource";
import { type Subject, apiPath, spelled } from "../../api/subject";
import { Confirm } from "../../components/confirm";
import { None } from "../../components/layout";
import { Loaded } from "../../components/loaded";

type Parameters = Record<string, string>;

const send = async <T,>(subject: Subject, payload: object) =>
  parse<T>(await request(apiPath(subject, "actions"), { payload }));

const hasEnded = ({ phase }: ActionStatus) => phase === "Succeeded" || phase === "Failed";

interface FieldsProps {
  action: ActionInfo;
  values: Parameters;
  onChange: (values: Parameters) => void;
}

function Fields({ action, values, onChange }: FieldsProps) {
  return action.parameters.map(({ name, description, required, default: fallback }) => (
    <label key={name} class="field">
      <span>
        <code>{name}</code> <span class="muted">{description}</span>
      </span>
      <input
        value={values[name] ?? ""}
        placeholder={fallback !== null ? JSON.stringify(fallback) : required ? "required" : "optional"}
        onInput={(event) => onChange({ ...values, [name]: event.currentTarget.value })}
      />
    </label>
  ));
}

export function RunActionDialog({ subject, onClose }: { subject: Subject; onClose: () => void }) {
  const application = spelled(subject);
  const [actions, setActions] = useState<Resource<List<ActionInfo>>>({});
  const [index, setIndex] = useState(0);
  const [values, setValues] = useState<Parameters>({});
  // After a lost response, the button asks for this request again and makes no second one.
  const [open, setOpen] = useState<ActionStatus>();
  useEffect(() => {
    send<List<ActionInfo>>(subject, { step: "list" }).then(
      (data) => setActions({ data }),
      (error) => setActions({ error: ApiError.of(error) }),
    );
  }, [application]);

  const action = actions.data?.items[index];
  const given = Object.entries(values).filter(([, value]) => value !== "");

  function choose(chosen: number) {
    setIndex(chosen);
    setValues({});
  }

  async function run() {
    const input = { action: action?.name, parameters: Object.fromEntries(given) };
    let status = open ?? (await send<ActionStatus>(subject, { step: "prepare", ...input }));
    while (!hasEnded(status)) {
      setOpen(status);
      status = await send<ActionStatus>(subject, { step: "start", id: status.id });
    }
    setOpen(undefined);
    if (status.phase === "Failed") throw new ApiError(500, status);
  }

  return (
    <Confirm
      title={`Run an action of ${application}`}
      subject={subject}
      action={action && run}
      words={[
        "run",
        application,
        ...(action ? [action.name] : []),
        ...given.flatMap((it) => ["--param", it.join("=")]),
      ]}
      button={open ? "Wait for the result" : "Run"}
      done={`${action?.name} has succeeded`}
      onClose={onClose}
    >
      <Loaded resource={actions} what="the actions">
        {({ items }) =>
          action ? (
            <fieldset class="stack" disabled={open !== undefined}>
              <select aria-label="Action" onChange={(event) => choose(event.currentTarget.selectedIndex)}>
                {items.map(({ name }) => (
                  <option key={name}>{name}</option>
                ))}
              </select>
              <p>{action.description}</p>
              <Fields action={action} values={values} onChange={setValues} />
            </fieldset>
          ) : (
            <None>This application has no actions.</None>
          )
        }
      </Loaded>
      {open && (
        <p>
          Request {open.id} continues if you close this dialog, and the timeline shows its runs. {open.message}
        </p>
      )}
    </Confirm>
  );
}
