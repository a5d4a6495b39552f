// Form fields for a plan's parameters.
import { checkJson, itemsOf, membersOf, type JsonText } from "../api/json";
import type { Parameter } from "../api/workflow_types";

/** By parameter name, the text of each field that was edited. */
export type Edits = ReadonlyMap<string, string>;

const choicesOf = (one: Parameter) =>
  one.allowed_values ? itemsOf(one.allowed_values) : one.type === "boolean" ? ["true", "false"] : [];
/** Strings are typed without quotes, and all other values as JSON. */
const textOf = (one: Parameter, value: JsonText | undefined) =>
  value === undefined || value === "null"
    ? ""
    : one.type === "string" && value.startsWith('"')
      ? (JSON.parse(value) as string)
      : value;

const hints: Record<string, string> = {
  integer: "enter a whole number, such as 100.",
  number: "enter a number, such as 0.5.",
};

/** The edited values as a JSON object. Throws an error that names a parameter whose text is not JSON. */
export function argumentsOf(parameters: Parameter[], edits: Edits): JsonText {
  const members = parameters.flatMap((one) => {
    const text = edits.get(one.name);
    if (text === undefined || (one.type !== "string" && text.trim() === "")) return [];
    return [
      `${JSON.stringify(one.name)}:${one.type === "string" ? JSON.stringify(text) : checkJson(one.name, text, hints[one.type ?? ""])}`,
    ];
  });
  return `{${members.join(",")}}`;
}

/** The arguments of an earlier run, as the texts of the fields. */
export function editsOf(parameters: Parameter[], given: JsonText = "{}"): Edits {
  const values = new Map(membersOf(given).filter(([, value]) => value !== "null"));
  return new Map(
    parameters.filter((one) => values.has(one.name)).map((one) => [one.name, textOf(one, values.get(one.name))]),
  );
}

const rulesOf = ({ minimum, maximum, pattern, is_secret }: Parameter) => [
  minimum !== undefined && `at least ${minimum}`,
  maximum !== undefined && `at most ${maximum}`,
  pattern && `matches ${pattern}`,
  is_secret && "a secret, as env:NAME or file:NAME",
];

/** The parameters of a plan that has run, with its arguments as their defaults. */
export const parametersOf = (given: JsonText = "{}"): Parameter[] =>
  membersOf(given).map(([name, value]) => ({
    name,
    type: value.startsWith('"') ? "string" : undefined,
    default_value: value,
  }));

function Field({ parameter, text, onEdit }: { parameter: Parameter; text: string; onEdit: (text: string) => void }) {
  const shared = {
    id: `parameter-${parameter.name}`,
    value: text,
    required: parameter.is_required,
    onInput: (event: { currentTarget: { value: string } }) => onEdit(event.currentTarget.value),
  };
  const choices = choicesOf(parameter).map((one) => textOf(parameter, one));
  if (choices.length > 0)
    return (
      <select {...shared}>
        {[...new Set([textOf(parameter, parameter.default_value), ...choices, text])].map((one) => (
          <option key={one} value={one}>
            {one}
          </option>
        ))}
      </select>
    );
  const isLong =
    parameter.type === "list" ||
    parameter.type === "object" ||
    textOf(parameter, parameter.default_value).includes("\n");
  return isLong ? <textarea rows={3} {...shared} /> : <input {...shared} />;
}

export const ParameterFields = ({
  parameters,
  edits,
  onEdit,
}: {
  parameters: Parameter[];
  edits: Edits;
  onEdit: (edits: Edits) => void;
}) => (
  <>
    {parameters.map((one) => (
      <label key={one.name} for={`parameter-${one.name}`}>
        <span>
          {one.name}{" "}
          <small class="quiet">
            {[one.type ?? "JSON", one.is_required && "required", ...rulesOf(one), one.description]
              .filter(Boolean)
              .join(" · ")}
          </small>
        </span>
        <Field
          parameter={one}
          text={edits.get(one.name) ?? textOf(one, one.default_value)}
          onEdit={(text) => onEdit(new Map(edits).set(one.name, text))}
        />
      </label>
    ))}
  </>
);
