// The node writes its explanations for the command line. The dashboard has buttons and links for the same actions.

const rewrites: [RegExp, string][] = [
  [/; (?:answer it|send it|list them) with hivectl task (?:approve|signal|journal) task-\w{13}[^;]*$/, "."],
  [/^(It waits for .*[.?!])\.$/s, "$1"],
  [/^(?:Approve|Send) it with hivectl (?:plan approve|task signal) .*/, ""],
  [/^Entries in its journal: \d+\.$/, ""],
  [/^(?:Published values|Items in its stream): \d+; read them with hivectl .*/, ""],
  [/^See its sub-plan with hivectl plan explain /, "Its sub-plan is "],
  [/hivectl task explain (task-\w{13} (?:shows what it is waiting for|explains the first unfinished one)\.)$/, "$1"],
  [/ To retry it at once, run hivectl task retry task-\w{13}\.$/, ""],
  [/^To try the step at once, run hivectl task retry task-\w{13}\.$/, ""],
  [/(If it had none,) run hivectl task retry task-\w{13}\.$/, "$1 retry the run."],
  [/ with hivectl task resolve task-\w{13} --step .* --result JSON\./, " with “Resolve the step”."],
  [/, run hivectl task resolve task-\w{13} --step .* --fail MESSAGE\./, ", use “Resolve the step” in the journal."],
  [/with hivectl task move task-\w{13} --to-version VERSION\.$/, "to another version."],
  [/through hivectl task move task-\w{13} --to-version VERSION\.$/, "if you move it."],
  [
    /(Resume it|Release it|Release them) with hivectl (?:queue resume|hold release) .*$/,
    "$1 on the page “Queues and limits”.",
  ],
  [/hivectl cluster status (shows the members that are down)/, "The Cluster page $1"],
];

/** A sentence of an explanation without the commands that the dashboard replaces. Empty if nothing else is left. */
export const withoutCommands = (sentence: string): string =>
  rewrites.reduce((text, [pattern, replacement]) => text.replace(pattern, replacement), sentence);
