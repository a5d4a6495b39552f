// Checks and submits a plan file.
import { useState } from "preact/hooks";
import { useLocation } from "wouter-preact";
import { withJson } from "../api/json";
import { request } from "../api/request";
import type { SubmitPlanFileResponse } from "../api/schema_types";
import type { Parameter } from "../api/workflow_types";
import { attempt } from "../parts/actions";
import { Form, Warnings } from "../parts/form";
import { Page } from "../parts/page";
import { plural } from "../parts/text";
import { argumentsOf, ParameterFields, type Edits } from "./parameters";

const fileBytesMax = 16 << 20;

/** Decodes UTF-8, or UTF-16 with a byte order mark. Anything else is refused, so that no character is replaced silently. */
async function readText(file: File): Promise<string> {
  if (file.size > fileBytesMax) throw new Error(`${file.name} is larger than 16 MiB. Submit it with hivectl.`);
  const content = new Uint8Array(await file.arrayBuffer());
  const encoding =
    content[0] === 0xff && content[1] === 0xfe
      ? "utf-16le"
      : content[0] === 0xfe && content[1] === 0xff
        ? "utf-16be"
        : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(content);
  } catch {
    throw new Error(`${file.name} is not valid ${encoding.toUpperCase()}. Save it as UTF-8.`);
  }
}

/** A parameter without a declared type has that of its default. */
const withType = (one: Parameter): Parameter => ({
  ...one,
  type: one.type ?? (one.default_value === undefined || one.default_value.startsWith('"') ? "string" : undefined),
});

export function SubmitPage() {
  const [, go] = useLocation();
  const [file, setFile] = useState({ name: "plan.yaml", text: "" });
  const [checked, setChecked] = useState<SubmitPlanFileResponse & { file: object }>();
  const [edits, setEdits] = useState<Edits>(new Map());
  const report = checked?.file === file ? checked : undefined;
  const parameters = (report?.document?.parameters ?? []).map(withType);
  const check = async () =>
    setChecked({
      ...(await request<SubmitPlanFileResponse>("POST", "/plan_files", {
        file,
        is_dry_run: true,
        skip_arguments: true,
      })),
      file,
    });
  const submit = async (key: string) => {
    const submitted = await request<SubmitPlanFileResponse>(
      "POST",
      "/plan_files",
      withJson({ file, idempotency_key: key }, { arguments: argumentsOf(parameters, edits) }),
    );
    go(`/plans/${submitted.plan_id}`);
  };
  const choose = (chosen?: File) =>
    chosen && attempt(async () => setFile({ name: chosen.name, text: await readText(chosen) }));
  return (
    <Page title="Submit a plan" name="Submit a plan">
      <Form label={report ? "Submit" : "Check"} onSubmit={report ? submit : check}>
        <label>
          Plan file
          <input
            type="file"
            accept=".yaml,.yml,.json"
            onChange={(event) => void choose(event.currentTarget.files?.[0])}
          />
        </label>
        <label>
          Content, in YAML or JSON
          <textarea
            required
            rows={16}
            spellcheck={false}
            value={file.text}
            onInput={(event) => setFile({ ...file, text: event.currentTarget.value })}
          />
        </label>
        {report && <p role="status">The plan is valid, and has {plural(report.step_count, "step")}.</p>}
        <Warnings warnings={report?.warnings} />
        <ParameterFields parameters={parameters} edits={edits} onEdit={setEdits} />
      </Form>
    </Page>
  );
}
