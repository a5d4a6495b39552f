import { useState } from "preact/hooks";
import { useQuery } from "../api/query";
import { queryOf, readToken, send } from "../api/request";
import type { GetTreeResponse, TreePart } from "../api/schema_types";
import type { NamedFile, TreeEntry } from "../api/workflow_types";
import { attempt, tell } from "./actions";
import { Missing } from "./page";
import { Table, type Column } from "./table";
import { bytes, plural } from "./text";

/** A plain link cannot send a token, so with one the page fetches the file and hands it to the browser. */
async function downloadWithToken(route: string, name: string) {
  tell(`Downloading ${name}…`);
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await (await send("GET", route)).blob());
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}

/** A link that saves the response of an API route as a file. */
export function DownloadLink({ route, fileName, children }: { route: string; fileName: string; children: string }) {
  const press = (event: Event) => {
    if (!readToken()) return;
    event.preventDefault();
    void attempt(() => downloadWithToken(route, fileName));
  };
  return (
    <a href={`api/v1${route}`} download={fileName} target="_self" onClick={press}>
      {children}
    </a>
  );
}

function Download({ tree, path, name }: { tree: string; path?: string; name: string }) {
  const fileName = (path ?? name).replace(/^.*\//s, "");
  return (
    <DownloadLink route={`/files/${tree}/content${queryOf({ path, name: fileName })}`} fileName={fileName}>
      {path ?? name}
    </DownloadLink>
  );
}

/** A large folder is listed one part at a time. */
function Parts({ name, parts }: { name: string; parts: TreePart[] }) {
  const [chosen, setChosen] = useState(0);
  const tree = parts[chosen].file?.tree ?? "";
  return (
    <>
      <select
        aria-label={`Part of ${name}`}
        value={chosen}
        onInput={(event) => setChosen(Number(event.currentTarget.value))}
      >
        {parts.map((part, at) => (
          <option key={part.file?.tree} value={at}>
            {plural(part.paths, "path")} from {part.first_path || "the start"}
          </option>
        ))}
      </select>
      <Tree key={tree} name={name} tree={tree} />
    </>
  );
}

function Tree({ name, tree }: { name: string; tree: string }) {
  const listing = useQuery<GetTreeResponse>(`/files/${tree}?accepts_parts=true`, false);
  if (!listing.data) return <Missing problem={listing.problem} />;
  if (listing.data.parts?.length) return <Parts name={name} parts={listing.data.parts} />;
  const pathOf = ({ kind, path, target }: TreeEntry) =>
    kind === "folder" ? (
      `${path}/`
    ) : kind === "link" ? (
      `${path} → ${target}`
    ) : (
      <Download tree={tree} path={path} name={name} />
    );
  const columns: Column<TreeEntry>[] = [
    { name: "Path", width: "minmax(8rem, 1fr)", cell: pathOf },
    { name: "Size", width: "6rem", cell: (one) => bytes(one.bytes), isNumber: true },
  ];
  return (
    <Table
      label={`Files of ${name}`}
      columns={columns}
      rows={listing.data.entries}
      keyOf={(one) => one.path ?? ""}
      height="20rem"
      empty="The folder is empty."
    />
  );
}

/** So many listings are read at once; the others wait until they are opened. */
const openMax = 3;

function FileBox({
  name,
  file,
  isOpenAtFirst,
}: {
  name: string;
  file: { tree: string; bytes: number };
  isOpenAtFirst: boolean;
}) {
  const [isOpen, setOpen] = useState(isOpenAtFirst);
  return (
    <details class="files" open={isOpen} onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        {name} <small class="quiet">{bytes(file.bytes)}</small>
      </summary>
      {isOpen && <Tree name={name} tree={file.tree} />}
    </details>
  );
}

/** Files and folders, each with its listing and download links. */
export function Files({ title, files }: { title: string; files: NamedFile[] }) {
  const stored = files.flatMap(({ name, file }) => (file ? [{ name: name || file.tree.slice(0, 12), file }] : []));
  const ungathered = files.filter((one) => one.gather_error);
  if (stored.length + ungathered.length === 0) return null;
  return (
    <section>
      <h2>{title}</h2>
      {ungathered.map(({ name, gather_error }) => (
        <p key={name} role="note">
          {name}: {gather_error}
        </p>
      ))}
      {stored.map(({ name, file }, at) => (
        <FileBox key={name + file.tree} name={name} file={file} isOpenAtFirst={at < openMax} />
      ))}
    </section>
  );
}
