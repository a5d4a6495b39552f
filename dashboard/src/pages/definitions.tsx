import { mayNot } from "../api/caller";
import { useQuery, useRead } from "../api/query";
import { get, queryOf } from "../api/request";
import type { GetDefinitionResponse, ListDefinitionsResponse } from "../api/schema_types";
import type { Definition } from "../api/workflow_types";
import { useFields } from "../parts/address";
import { DialogButton } from "../parts/form";
import { definitionPath, schedulePath } from "../parts/links";
import { Code, Facts, Missing, Page } from "../parts/page";
import { State } from "../parts/state";
import { Table, type Column } from "../parts/table";
import { count } from "../parts/text";
import { Ago } from "../parts/time";
import { DefinitionRuns } from "../runs/history";
import { StartForm } from "../runs/start";

const lastRunOf = ({ last_run: run }: Definition) =>
  run && (
    <a href={`plans/${run.plan_id}`}>
      <State state={run.state} />
    </a>
  );

const definitionColumns: Column<Definition>[] = [
  { name: "Definition", width: "minmax(8rem, 1fr)", cell: (one) => <a href={definitionPath(one.name)}>{one.name}</a> },
  { name: "Version", width: "5rem", cell: (one) => one.version, isNumber: true, isExtra: true },
  { name: "Last run", width: "7.5rem", cell: lastRunOf },
  { name: "Started", width: "8.5rem", cell: (one) => <Ago at={one.last_run?.created_at} />, isExtra: true },
  { name: "Description", width: "minmax(8rem, 2fr)", cell: (one) => one.description, isExtra: true },
];

async function readDefinitions(signal: AbortSignal): Promise<Definition[]> {
  const all: Definition[] = [];
  let after: string | undefined;
  do {
    const page = await get<ListDefinitionsResponse>(
      `/definitions${queryOf({ limit: 1_000, after_name: after })}`,
      signal,
    );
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
      {data ? (
        <Table
          label="Definitions"
          columns={definitionColumns}
          rows={data}
          keyOf={(one) => one.name}
          height="calc(100vh - 9rem)"
          empty={empty}
        />
      ) : (
        <Missing problem={problem} />
      )}
    </Page>
  );
}

export function DefinitionPage({ name }: { name: string }) {
  const [fields, change] = useFields();
  const query = useQuery<GetDefinitionResponse>(
    `/${definitionPath(name)}${queryOf({ version: fields.get("version") })}`,
  );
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
      {(close) => <StartForm name={name} version={definition.version} close={close} />}
    </DialogButton>
  );
  const versions = (
    <select
      aria-label="Version"
      value={definition.version}
      onChange={(event) => change({ version: event.currentTarget.value })}
    >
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
          [
            "Stored",
            <>
              <Ago at={definition.created_at} /> {definition.created_by && `by ${definition.created_by}`}
            </>,
          ],
          ["Steps", count(definition.step_count)],
          [
            "Schedules",
            version.schedules.length > 0 &&
              version.schedules.map((one) => (
                <a key={one} href={schedulePath(one)} class="spaced">
                  {one}
                </a>
              )),
          ],
        ]}
      />
      {!mayNot("ListDefinitionRuns") && <DefinitionRuns name={name} />}
      {version.source && (
        <section>
          <h2>Plan file</h2>
          <Code text={version.source} />
        </section>
      )}
    </Page>
  );
}
