import { workerName } from "../api/workers";

export const TaskLink = ({ id, children }: { id: string; children?: preact.ComponentChildren }) => <a href={`tasks/${id}`}>{children ?? <code>{id}</code>}</a>;

export const WorkerLink = ({ id }: { id: string }) => <a href={`workers?open=${id}`}>{workerName(id)}</a>;

const parts = /((?:task|worker)-[0-9a-hjkmnp-tv-z]{13}|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)/;

/** A sentence of the node: ids lead to what they name, times are those of the reader. */
export const Sentence = ({ text }: { text: string }) => (
  <>
    {text.split(parts).map((part, at) => {
      if (at % 2 === 0) return part;
      if (part.startsWith("task-")) return <TaskLink key={at} id={part} />;
      if (part.startsWith("worker-")) return <WorkerLink key={at} id={part} />;
      return <time key={at} dateTime={part}>{new Date(part).toLocaleString()}</time>;
    })}
  </>
);
