#include <catch2/catch.hpp>

#include "plan_files/plan_files.hpp"

using namespace hive;

namespace {

struct malformed_plan {
  std::string text;
  std::string message;
  std::string path;
};

/// One step `a` with more lines under it.
std::string with(const std::string& lines) { return "steps:\n- name: a\n  " + lines + "\n"; }

const std::vector<malformed_plan> malformed_plans = {
    {"", "p.yaml: the plan is empty", ""},
    {"# nothing\n", "p.yaml: the plan is empty", ""},
    {"- a\n", "p.yaml:1: must be a mapping, not a list", ""},
    {"text\n", "p.yaml:1: must be a mapping, not 'text'", ""},
    {"name: x\n", "p.yaml:1: steps: is missing", "steps"},
    {"name: x\nsteps:\n", "p.yaml:2: steps: must be a list, not an empty value", "steps"},
    {"steps: []\n", "p.yaml:1: steps: must not be empty", "steps"},
    {"steps: {a: 1}\n", "p.yaml:1: steps: must be a list, not a mapping", "steps"},
    {"step: []\n", "p.yaml:1: step: unknown key; did you mean 'steps'?", "step"},
    {"zzzzzz: 1\n",
     "p.yaml:1: zzzzzz: unknown key; valid keys: name, failure_policy, deadline, max_parallel, limits, params, "
     "defaults, steps, finally, result, finally_timeout, description, labels, outputs",
     "zzzzzz"},
    {"name: a\nname: b\nsteps: []\n", "p.yaml:2: name: is given twice", "name"},
    {"name: [a]\nsteps: []\n", "p.yaml:1: name: must be text, not a list", "name"},
    {"name: ''\nsteps: []\n", "p.yaml:1: name: must not be empty", "name"},
    {"[a]: b\n", "p.yaml:1: a key must be text, not a list", ""},
    {"failure_policy: stop\nsteps: []\n", "p.yaml:1: failure_policy: must be fail_fast or continue, not 'stop'",
     "failure_policy"},
    {"deadline: 5\nsteps: []\n",
     "p.yaml:1: deadline: must be a duration such as 500ms, 2s, 1.5s, 5m, 2h or 7d, not '5'", "deadline"},
    {"deadline: [1s]\nsteps: []\n", "p.yaml:1: deadline: must be a duration such as 500ms, 2s or 5m, not a list",
     "deadline"},
    {"steps:\n- 5\n", "p.yaml:2: steps[0]: must be a mapping, not '5'", "steps[0]"},
    {"steps:\n- run: x\n", "p.yaml:2: steps[0].name: is missing", "steps[0].name"},
    {"steps:\n- name: ''\n  run: x\n", "p.yaml:2: steps[0].name: must not be empty", "steps[0].name"},
    {"steps:\n- name: " + std::string(129, 'n') + "\n  run: x\n",
     "p.yaml:2: steps[0].name: has 129 bytes; at most 128 are allowed", "steps[0].name"},
    {with("payload: {x: 1}"), "p.yaml:3: steps[0].payload: needs 'type', which selects the handler",
     "steps[0].payload"},
    {with("need: b"), "p.yaml:3: steps[0].need: unknown key; did you mean 'needs'?", "steps[0].need"},
    {with("run: x\n  argv: [x]"),
     "p.yaml:4: steps[0].argv: cannot be combined with 'run'; use only one of run, argv and script", "steps[0].argv"},
    {with("run: x\n  payload: {}"),
     "p.yaml:4: steps[0].payload: cannot be combined with run, argv or script, which set the payload",
     "steps[0].payload"},
    {with("type: other\n  run: x"), "p.yaml:3: steps[0].type: is 'other', but run, argv and script need type process",
     "steps[0].type"},
    {with("type: other\n  env: {A: b}"), "p.yaml:4: steps[0].env: needs one of run, argv, script", "steps[0].env"},
    {with("run: x\n  interpreter: [sh]"), "p.yaml:4: steps[0].interpreter: needs 'script'", "steps[0].interpreter"},
    {with("run: ''"), "p.yaml:3: steps[0].run: must not be empty", "steps[0].run"},
    {with("run: [a]"), "p.yaml:3: steps[0].run: must be text, not a list", "steps[0].run"},
    {with("argv: echo"), "p.yaml:3: steps[0].argv: must be a list, not 'echo'", "steps[0].argv"},
    {with("argv: []"), "p.yaml:3: steps[0].argv: must not be empty", "steps[0].argv"},
    {with("argv: ['']"), "p.yaml:3: steps[0].argv: the first item is the program and must not be empty",
     "steps[0].argv"},
    {with("argv: [a, [b]]"), "p.yaml:3: steps[0].argv[1]: must be text, not a list", "steps[0].argv[1]"},
    {with("run: x\n  env: [A]"), "p.yaml:4: steps[0].env: must be a mapping, not a list", "steps[0].env"},
    {with("run: x\n  env: {A=B: c}"), "p.yaml:4: steps[0].env.A=B: is not a valid variable name", "steps[0].env.A=B"},
    {with("run: x\n  env: {A: b, A: c}"), "p.yaml:4: steps[0].env.A: is given twice", "steps[0].env.A"},
    {with("run: x\n  time_limit: 0s"), "p.yaml:4: steps[0].time_limit: must be greater than 0; omit it for no limit",
     "steps[0].time_limit"},
    {with("run: x\n  output_bytes_max: -1"),
     "p.yaml:4: steps[0].output_bytes_max: must be a whole number from 0 to 716800, not '-1'",
     "steps[0].output_bytes_max"},
    {with("run: x\n  retry_exit_codes: [256]"),
     "p.yaml:4: steps[0].retry_exit_codes[0]: must be a whole number from 1 to 255, not '256'",
     "steps[0].retry_exit_codes[0]"},
    {with("run: x\n  priority: high"),
     "p.yaml:4: steps[0].priority: must be a whole number from -2147483648 to 2147483647, not 'high'",
     "steps[0].priority"},
    {with("run: x\n  priority: 2147483648"),
     "p.yaml:4: steps[0].priority: must be a whole number from -2147483648 to 2147483647, not '2147483648'",
     "steps[0].priority"},
    {with("run: x\n  priority: 1.5"),
     "p.yaml:4: steps[0].priority: must be a whole number from -2147483648 to 2147483647, not '1.5'",
     "steps[0].priority"},
    {with("run: x\n  requires: {gpu: 1}"), "p.yaml:4: steps[0].requires: must be a list, not a mapping",
     "steps[0].requires"},
    {with("run: x\n  requires: [a, '']"), "p.yaml:4: steps[0].requires[1]: must not be empty", "steps[0].requires[1]"},
    {with("run: x\n  labels: [a]"), "p.yaml:4: steps[0].labels: must be a mapping, not a list", "steps[0].labels"},
    {with("run: x\n  labels: {'': b}"), "p.yaml:4: steps[0].labels.: a label key must have 1 to 128 bytes",
     "steps[0].labels."},
    {with("run: x\n  labels: {a: [b]}"), "p.yaml:4: steps[0].labels.a: must be text, not a list", "steps[0].labels.a"},
    {with("run: x\n  retry: 3"), "p.yaml:4: steps[0].retry: must be a mapping, not '3'", "steps[0].retry"},
    {with("run: x\n  retry: {attempts: 3}"),
     "p.yaml:4: steps[0].retry.attempts: unknown key; did you mean 'max_attempts'?", "steps[0].retry.attempts"},
    {with("run: x\n  retry: {max_attempt: 3}"),
     "p.yaml:4: steps[0].retry.max_attempt: unknown key; did you mean 'max_attempts'?", "steps[0].retry.max_attempt"},
    {with("run: x\n  retry: {max_attempts: 0}"),
     "p.yaml:4: steps[0].retry.max_attempts: must be a whole number from 1 to 1000, not '0'",
     "steps[0].retry.max_attempts"},
    {with("run: x\n  retry: {backoff: fast}"),
     "p.yaml:4: steps[0].retry.backoff: must be a duration such as 500ms, 2s, 1.5s, 5m, 2h or 7d, not 'fast'",
     "steps[0].retry.backoff"},
    {with("run: x\n  retry: {jitter: 2}"), "p.yaml:4: steps[0].retry.jitter: must be a number from 0 to 1, not '2'",
     "steps[0].retry.jitter"},
    {with("run: x\n  retry: {multiplier: .nan}"),
     "p.yaml:4: steps[0].retry.multiplier: must be a number from 1 to 100, not '.nan'", "steps[0].retry.multiplier"},
    {with("run: x\n  timeouts: {start: 1s}"),
     "p.yaml:4: steps[0].timeouts.start: unknown key; valid keys: queue, run, total", "steps[0].timeouts.start"},
    {with("run: x\n  timeouts: {run: -1s}"),
     "p.yaml:4: steps[0].timeouts.run: must be a duration such as 500ms, 2s, 1.5s, 5m, 2h or 7d, not '-1s'",
     "steps[0].timeouts.run"},
    {with("run: x\n  title: [x]"), "p.yaml:4: steps[0].title: must be text, not a list", "steps[0].title"},
    {with("run: x\n  needs: {b: 1}"), "p.yaml:4: steps[0].needs: must be a list, not a mapping", "steps[0].needs"},
    {with("run: x\n  needs: [b]"), "p.yaml:4: steps[0].needs[0]: there is no step 'b'", "steps[0].needs[0]"},
    {with("run: x\n  needs: [a]"), "p.yaml:4: steps[0].needs[0]: a step cannot need itself", "steps[0].needs[0]"},
    {"steps:\n- {name: fetch, run: x}\n- name: b\n  run: x\n  needs:\n  - fetsh\n",
     "p.yaml:6: steps[1].needs[0]: there is no step 'fetsh'; did you mean 'fetch'?", "steps[1].needs[0]"},
    {"steps:\n- {name: a, run: x}\n- {name: b, run: x, needs: z}\n",
     "p.yaml:3: steps[1].needs: there is no step 'z'; did you mean 'a'?", "steps[1].needs"},
    {"steps:\n- {name: a, run: x}\n- {name: b, run: x, needs: [a, a]}\n",
     "p.yaml:3: steps[1].needs[1]: 'a' is needed twice", "steps[1].needs[1]"},
    {"steps:\n- {name: a, run: x}\n- {name: a, run: x}\n",
     "p.yaml:3: steps[1]: the name 'a' is already used by steps[0]", "steps[1]"},
    {"steps:\n- {name: a, run: x, needs: [b]}\n- {name: b, run: x, needs: [c]}\n- {name: c, run: x, needs: [b]}\n",
     "p.yaml:3: steps[1]: the needs form a cycle: b -> c -> b", "steps[1]"},
    {"defaults: [a]\nsteps: []\n", "p.yaml:1: defaults: must be a mapping, not a list", "defaults"},
    {"defaults: {name: a}\nsteps: []\n",
     "p.yaml:1: defaults.name: unknown key; valid keys: type, priority, requires, labels, worker_labels, queue, "
     "limits, fairness, retry, timeouts, resources, prefer, interpreter, env, cwd, time_limit, output_bytes_max, "
     "retry_exit_codes, cache",
     "defaults.name"},
    {with("type: t\n  payload: {a: !!binary aGk=}"),
     "p.yaml:4: steps[0].payload.a: the tag tag:yaml.org,2002:binary is not supported; quote it to pass it as "
     "text",
     "steps[0].payload.a"},
    {with("type: t\n  payload: {a: 1, a: 2}"), "p.yaml:4: steps[0].payload.a: is given twice", "steps[0].payload.a"},
    {"steps: [\n", "p.yaml:2: a value is missing here, or an earlier '[' or '{' is not closed", ""},
    {"steps: [a\n", "p.yaml:2: a '[' before this point is not closed", ""},
    {"steps: {a: b\n", "p.yaml:2: a '{' before this point is not closed; inside { }, text with ${{ }} needs quotes",
     ""},
    {"steps: [\"a\n\n", "p.yaml:1: a quote that opens here is not closed", ""},
    {with("run: *.csv"), "p.yaml:3: the referenced anchor is not defined; text that begins with '*' needs quotes", ""},
    {with("run: * 2"),
     "p.yaml:3: an anchor name after '&' or '*' may contain only letters, digits, '.', '-' and '_'; quote text that "
     "starts with '&' or '*'",
     ""},
    {with("run: @x"), "p.yaml:3: a value cannot start with this character: put it in quotes", ""},
    {with("run: | x"), "p.yaml:3: the text after '|' or '>' must start on the next line", ""},
    {with("run"), "p.yaml:3: a key must be followed by ': '", ""},
    {"a: *b\n", "p.yaml:1: the referenced anchor is not defined; text that begins with '*' needs quotes", ""},
    {"steps:\n\t- a\n", "p.yaml:2: is indented with a tab; YAML needs spaces", ""},
    {"steps:\n- name: a\n\trun: x\n", "p.yaml:3: is indented with a tab; YAML needs spaces", ""},
    {with("run: echo a: b"), "p.yaml:3: unquoted text contains ': '; put it in quotes, or use a '|' block", ""},
    {"steps:\n- name: a\n run: x\n", "p.yaml:3: does not line up with the lines above; check the indentation", ""},
    {with("depends_on: [b]"), "p.yaml:3: steps[0].depends_on: unknown key; did you mean 'needs'?",
     "steps[0].depends_on"},
    {with("dependencies: [b]"), "p.yaml:3: steps[0].dependencies: unknown key; did you mean 'needs'?",
     "steps[0].dependencies"},
    {with("wehn: done"), "p.yaml:3: steps[0].wehn: unknown key; did you mean 'when'?", "steps[0].wehn"},
    {with("command: x"), "p.yaml:3: steps[0].command: unknown key; did you mean 'run'?", "steps[0].command"},
    {"jobs: []\n", "p.yaml:1: jobs: unknown key; did you mean 'steps'?", "jobs"},
    {with("x-mine: 1"),
     "p.yaml:3: steps[0].x-mine: unknown key; valid keys: name, needs, if, when, allow_failure, wait, repeat, on_exit, "
     "end_plan, fails_plan, message, foreach, array, exclude, include, max_parallel, max_failures, name_by, items_of, "
     "group_by, order_by, "
     "title, description, "
     "stage, annotations, delay, start_at, payload, content_type, files, outputs, cache, plan, params, same_worker_as, "
     "type, priority, requires, labels, worker_labels, queue, limits, fairness, retry, timeouts, resources, prefer, "
     "run, argv, script, "
     "interpreter, env, cwd, stdin, time_limit, output_bytes_max, retry_exit_codes, inputs",
     "steps[0].x-mine"},
    {"schemaVersion: '1.5'\nworkflow: {tasks: []}\n", "p.yaml:1: is a WfFormat file: import it with --from wfformat",
     ""},
    {with("<<: text"), "p.yaml:3: <<: must be a mapping or a list of mappings (*NAME of an anchor &NAME)", ""},
    {with("<<: [{run: x}, 5]"), "p.yaml:3: <<: must be a mapping or a list of mappings (*NAME of an anchor &NAME)", ""},
    {with("<<: {run: x}\n  <<: {title: y}"), "p.yaml:4: <<: is given twice; merge a list: <<: [*A, *B]", ""},
    {"steps:\n- name: caf\xE9\n  run: x\n", "p.yaml:2: steps[0].name: is not valid UTF-8", "steps[0].name"},
    {with("run: x\n  title: caf\xE9"), "p.yaml:4: steps[0].title: is not valid UTF-8", "steps[0].title"},
    {with("run: x\n  labels: {a: caf\xE9}"), "p.yaml:4: steps[0].labels.a: is not valid UTF-8", "steps[0].labels.a"},
    {with("run: x\n  labels: {caf\xE9: a}"), "p.yaml:4: steps[0].labels: a key is not valid UTF-8", "steps[0].labels"},
    {with("run: x\n  env: {A: caf\xE9}"), "p.yaml:4: steps[0].env.A: is not valid UTF-8", "steps[0].env.A"},
    {with("run: echo caf\xE9"), "p.yaml:3: steps[0].run: is not valid UTF-8", "steps[0].run"},
    {with("type: t\n  payload: {a: [caf\xE9]}"), "p.yaml:4: steps[0].payload.a[0]: is not valid UTF-8",
     "steps[0].payload.a[0]"},
    {with("run: x\n  priority: caf\xE9"), "p.yaml:4: steps[0].priority: is not valid UTF-8", "steps[0].priority"},
    {"name: a\nfailure_policy: \xE9\nsteps: []\n", "p.yaml:2: failure_policy: is not valid UTF-8", "failure_policy"},
    {"steps:\n- name: \"a\\x07\"\n  run: x\n", "p.yaml:2: steps[0].name: has a control character", "steps[0].name"},
    {with("run: x\n  labels: {\"a\\x07\": b}"), "p.yaml:4: steps[0].labels.a\x07: has a control character",
     "steps[0].labels.a\x07"},
    {"steps:\n- name: a\x04\n", "p.yaml:2: has the control character \\x04; write it in double quotes as \"\\x04\"",
     ""},
    {"steps:\n- name: a\n  run: \"x\x7Fy\"\n",
     "p.yaml:3: has the control character \\x7F; write it in double quotes as \"\\x7F\"", ""},
    {"\xFF\xFEs\0", "p.yaml:1: is UTF-16 text; save it as UTF-8", ""},
    {"steps:\n- name: !thing a\n  run: x\n",
     "p.yaml:2: steps[0].name: the tag !thing is not supported; quote it to pass it as text", "steps[0].name"},
    {with("run: x\n  priority: !!int 5"),
     "p.yaml:4: steps[0].priority: the tag tag:yaml.org,2002:int is not supported; quote it to pass it as text",
     "steps[0].priority"},
    {with("run: x\n  labels: !set {a: b}"),
     "p.yaml:4: steps[0].labels: the tag !set is not supported; quote it to pass it as text", "steps[0].labels"},
    {"steps: []\n---\nsteps: []\n", "p.yaml:3: a file can hold only one plan, but a second document starts here", ""},
    {"{\"steps\": []},\n", "p.yaml:1: unexpected text after the plan; is there an extra ','?", ""},
    {"{\n \"steps\": [\n  {\"name\": \"a\",\n   \"rum\": \"x\"}]}",
     "p.yaml:4: steps[0].rum: unknown key; did you mean 'run'?", "steps[0].rum"},
};

}  // namespace

TEST_CASE("every malformed plan is refused with its own message, line and path") {
  for (const malformed_plan& plan : malformed_plans) {
    INFO(plan.text);
    const auto document = plan_files::read_plan(plan.text, "p.yaml");
    if (document) FAIL("was accepted");
    CHECK(document.failure().code == errc::invalid_argument);
    CHECK(document.failure().message == plan.message);
    CHECK(document.failure().field == plan.path);
  }
}

TEST_CASE("aliases that multiply are refused before they fill memory") {
  std::string text = "steps:\n- name: a\n  type: t\n  payload:\n    l0: &l0 [x, x, x, x, x, x, x, x, x, x]\n";
  for (int i = 1; i < 12; ++i) {
    const std::string below = "*l" + std::to_string(i - 1);
    text += "    l" + std::to_string(i) + ": &l" + std::to_string(i) + " [" + below;
    for (int k = 1; k < 10; ++k) text += ", " + below;
    text += "]\n";
  }
  const auto document = plan_files::read_plan(text, "p.yaml");
  REQUIRE_FALSE(document.has_value());
  CHECK(document.failure().message.find("has more than 100000 values after expanding aliases") != std::string::npos);
}

TEST_CASE("an alias that contains itself is refused") {
  const auto document = plan_files::read_plan("steps:\n- {name: a, type: t, payload: &p [*p]}\n", "p.yaml");
  REQUIRE_FALSE(document.has_value());
  CHECK(document.failure().message == "p.yaml:2: an alias cannot appear inside its own anchor");
}

TEST_CASE("deep nesting is refused, not followed") {
  const std::string text = "steps:\n- name: a\n  type: t\n  payload: " + std::string(100'000, '[') + "\n";
  const auto document = plan_files::read_plan(text, "p.yaml");
  REQUIRE_FALSE(document.has_value());
  CHECK(document.failure().code == errc::invalid_argument);
  CHECK(document.failure().message == "p.yaml:4: is nested deeper than 100 levels");
}

TEST_CASE("a payload is nested less deeply than a file may be") {
  const std::string text =
      "steps:\n- name: a\n  type: t\n  payload: " + std::string(70, '[') + std::string(70, ']') + "\n";
  const auto document = plan_files::read_plan(text, "p.yaml");
  REQUIRE_FALSE(document.has_value());
  CHECK(document.failure().message.find("is nested deeper than 64 levels") != std::string::npos);
}

TEST_CASE("mappings that merge each other again and again take no time") {
  std::string text = "x-0: &m0 {a0: 1}\n";
  for (int i = 1; i < 60; ++i) {
    const std::string below = "*m" + std::to_string(i - 1);
    text += "x-" + std::to_string(i) + ": &m" + std::to_string(i) + " {<<: [" + below + ", " + below + ", " + below +
            "], a" + std::to_string(i) + ": 1}\n";
  }
  text += "steps:\n- {name: a, type: t, payload: *m59}\n";
  const auto document = plan_files::read_plan(text, "p.yaml");
  if (!document) FAIL(document.failure().message);
  CHECK(document->size() == 1);
}
