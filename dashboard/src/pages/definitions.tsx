import { useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { withJson } from "../api/json";
import { useQuery, useRead } from "../api/query";
import { get, queryOf, request } from "../api/request";
import type { Definition, DefinitionRun, Parameter } from "../api/workflow_types";
import { useFields } from "../parts/address";
import { Back, DialogButton, Form } from "../parts/form";
import { Code, Facts, Missing, Page } from "../parts/page";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count } from "../parts/text";
import { Ago, Span } from "../parts/time";
import { argumentsOf, ParameterFields, type Edits } from "../runs/parameters";

interface Version {
  definition: Definition;
  parameters: Parameter[];
  source?: string;
  versions: Definition[];
  schedules: string[];
}

const pathOf = (name: string) => `definitions/${encodeURIComponent(name)}`;
const runsMax = 200;

const lastRunOf = ({ last_run: run }: Definition) =>
  run && (
    <a href={`plans/${run.plan_id}`}>
      <State state={run.state} />
    </a>
  );

const definitionColumns: Column<Definition>[] = [
  { name: "Definition", width: "minmax(8rem, 1fr)", cell: (one) => <a href={pathOf(one.name)}>{one.name}</a> },
  { name: "Version", width: "4rem", cell: (one) => one.version, isNumber: true, isExtra: true },
  { name: "Last run", width: "7.5rem", cell: lastRunOf },
  { name: "Started", width: "8.5rem", cell: (one) => <Ago at={one.last_run?.created_at} />, isExtra: true },
  { name: "Description", width: "minmax(8rem, 2fr)", cell: (one) => one.description, isExtra: true },
];

const runColumns: Column<DefinitionRun>[] = [
  { name: "Run", width: "minmax(10rem, 1fr)", cell: (one) => <a href={`plans/${one.plan_id}`}>{one.plan_id}</a> },
  { name: "State", width: "7.5rem", cell: (one) => <State state={one.state} /> },
  { name: "Version", width: "4rem", cell: (one) => one.version, isNumber: true, isExtra: true },
  { name: "Duration", width: "6rem", cell: (one) => <Span from={one.created_at} to={one.finished_at} />, isExtra: true },
  { name: "Started", width: "8.5rem", cell: (one) => <Ago at={one.created_at} />, isExtra: true },
  { name: "By", width: "minmax(6rem, 1fr)", cell: (one) => one.created_by, isExtra: true },
];

async function readDefinitions(signal: AbortSignal): Promise<Definition[]> {
  const all: Definition[] = [];
  let after: string | undefined;
  do {
    const page = await get<{ definitions: Definition[]; next_after_name?: string }>(`/definitions${queryOf({ limit: 1_000, after_name: after })}`, signal);
    all.push(...page.definitions);
    after = page.next_after_name;
  } while (after);
  return all;
}

export function DefinitionsPage() {
  const { data, problem } = useRead("definitions", readDefinitions);
  const empty = (
    <>
      No definitions yet. Store one with <code>hivectl plan define FILE</code>.
    </>
  );
  return (
    <Page title="Definitions" name="Definitions">
      {data ? <Table label="Definitions" columns={definitionColumns} rows={data} keyOf={(one) => one.name} height="calc(100vh - 9rem)" empty={empty} /> : <Missing problem={problem} />}
    </Page>
  );
}

function RunForm({ version: { definition, parameters }, close }: { version: Version; close: () => void }) {
  const [, go] = useLocation();
  const [edits, setEdits] = useState<Edits>(new Map());
  const submit = async (key: string) => {
    const body = withJson({ version: definition.version, idempotency_key: key }, { arguments: argumentsOf(parameters, edits) });
    go(`/plans/${(await request<{ plan_id: string }>("POST", `/${pathOf(definition.name)}/runs`, body)).plan_id}`);
  };
  return (
    <Form label="Start" onSubmit={submit} buttons={<Back onClick={close} />}>
      <p>This starts version {definition.version}.</p>
      <ParameterFields parameters={parameters} edits={edits} onEdit={setEdits} />
    </Form>
  );
}

export function DefinitionPage({ name }: { name: string }) {
  const [fields, change] = useFields();
  const query = useQuery<Version>(`/${pathOf(name)}${queryOf({ version: fields.get("version") })}`);
  const runs = useQuery<{ runs: DefinitionRun[]; next_before_id?: string }>(`/${pathOf(name)}/runs?limit=${runsMax}`);
  const version = query.data;
  if (!version)
    return (
      <Page title={name} name={name}>
        <Missing problem={query.problem} />
      </Page>
    );
  const { definition } = version;
  const start = (
    <DialogButton label="Start a run" operation="RunDefinition">
      {(close) => <RunForm version={version} close={close} />}
    </DialogButton>
  );
  const versions = (
    <select aria-label="Version" value={definition.version} onChange={(event) => change({ version: event.currentTarget.value })}>
      {version.versions.map((one) => (
        <option key={one.version}>{one.version}</option>
      ))}
    </select>
  );
  return (
    <Page title={name} name={name} actions={start}>
      {definition.description && <p class="description">{definition.description}</p>}
      <Facts
        facts={[
          ["Version", versions],
          ["Stored", <><Ago at={definition.created_at} /> {definition.created_by && `by ${definition.created_by}`}</>],
          ["Steps", count(definition.step_count)],
          ["Schedules", version.schedules.length > 0 && version.schedules.map((one) => <a key={one} href={`schedules/${encodeURIComponent(one)}`}>{`${one} `}</a>)],
        ]}
      />
      <h2>Runs {runs.data?.next_before_id && <small class="quiet">the newest {runsMax}</small>}</h2>
      {runs.data ? <Table label="Runs" columns={runColumns} rows={runs.data.runs} keyOf={(one) => one.plan_id} height="24rem" empty="No runs yet." /> : <Missing problem={runs.problem} />}
      {version.source && (
        <section>
          <h2>Plan file</h2>
          <Code text={version.source} />
        </section>
      )}
    </Page>
  );
}
