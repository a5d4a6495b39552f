#include <fstream>
#include <string>

#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "plan_files/plan_files.hpp"
#include "tests/temporary_folder.hpp"

using namespace hive;
using nlohmann::json;

namespace {

v1::PlanDocument read(const std::string& text) {
  auto document = plan_files::read_plan(text, "plan.yaml");
  if (!document) FAIL(document.failure().message);
  return document->document();
}

json payload_of(const v1::PlanStepSpec& step) { return json::parse(step.task().payload()); }

}  // namespace

TEST_CASE("a plan file with every key is read whole") {
  const v1::PlanDocument plan = read(R"(
name: build
failure_policy: continue
deadline: 1h
defaults:
  priority: 3
  requires: [linux]
  labels: {team: core, tier: "1"}
  worker_labels: {zone: a}
  retry: {max_attempts: 5, backoff: 1s, backoff_max: 30s, multiplier: 1.5, jitter: 0.25}
  timeouts: {queue: 1m, run: 30s, total: 5m}
  env: {A: one, B: two}
  cwd: /tmp
  time_limit: 20s
  output_bytes_max: 1000
  retry_exit_codes: [75]
steps:
  - name: fetch
    title: Get it
    run: curl example
    env: {B: three}
  - name: compile
    needs: fetch
    script: |
      make
    interpreter: [bash, -e]
    requires: [gcc, linux]
    labels: {tier: "2"}
    retry: {max_attempts: 1}
    priority: -2
  - name: check
    needs: [fetch, compile]
    type: analysis
    payload: {depth: 3, names: [a, "5", 05, 1.5, true, null, ~]}
    timeouts: {run: 2s}
)");
  CHECK(plan.name() == "build");
  CHECK(plan.failure_policy() == v1::FAILURE_POLICY_CONTINUE);
  CHECK(plan.deadline_ms() == 3'600'000);
  REQUIRE(plan.steps_size() == 3);

  const auto& fetch = plan.steps(0);
  CHECK(fetch.name() == "fetch");
  CHECK(fetch.task().title() == "Get it");
  CHECK(fetch.task().type() == "process");
  CHECK(fetch.task().priority() == 3);
  CHECK(payload_of(fetch) == json::parse(R"({"argv":["/bin/sh","-c","curl example"],"env":{"A":"one","B":"three"},
      "cwd":"/tmp","time_limit_ms":20000,"output_bytes_max":1000,"retry_exit_codes":[75]})"));

  const auto& compile = plan.steps(1);
  CHECK(compile.needs(0) == "fetch");
  CHECK(compile.task().priority() == -2);
  CHECK(compile.task().required_capabilities_size() == 2);
  CHECK(compile.task().retry().max_attempts() == 1);
  CHECK(compile.task().retry().backoff_initial_ms() == 1'000);
  CHECK(compile.task().retry().backoff_multiplier_permille() == 1'500);
  CHECK(compile.task().retry().jitter_permille() == 250);
  CHECK(compile.task().worker_selector(0).value() == "a");
  REQUIRE(compile.task().labels_size() == 2);
  CHECK(compile.task().labels(1).value() == "2");
  CHECK(payload_of(compile)["interpreter"] == json::parse(R"(["bash","-e"])"));
  CHECK(payload_of(compile)["script"] == "make\n");

  const auto& check = plan.steps(2);
  CHECK(check.task().type() == "analysis");
  CHECK(check.needs_size() == 2);
  CHECK(check.task().timeouts().run_ms() == 2'000);
  CHECK(check.task().timeouts().queue_ms() == 60'000);
  CHECK(payload_of(check) == json::parse(R"({"depth":3,"names":["a","5","05",1.5,true,null,null]})"));
}

TEST_CASE("JSON is read like YAML, with tabs, escapes and letters beyond 16 bits") {
  const v1::PlanDocument plan = read(
      "{\n\t\"name\":\"j\",\n\t\"steps\":[\n\t\t{\"name\":\"a\",\"argv\":[\"echo\",\"\\ud83d\\ude00 \\/ \\\\u0041 "
      "\\n\"]}]}\n");
  CHECK(payload_of(plan.steps(0))["argv"][1] == "\xF0\x9F\x98\x80 / \\u0041 \n");
}

TEST_CASE("letters beyond ASCII stay as they are, also those that are spaces or ends of lines elsewhere") {
  const std::string text = "Größe 日本 😀 a\u0085b \u2028 c\u2029\uFEFF";
  const v1::PlanDocument plan = read("\uFEFFsteps: [{name: é, title: \"" + text + "\", run: \"\\u00E9 é\"}]  # \xE9");
  CHECK(plan.steps(0).name() == "é");
  CHECK(plan.steps(0).task().title() == text);
  CHECK(payload_of(plan.steps(0))["argv"][2] == "é é");
}

TEST_CASE("anchors and merges of structure are written out") {
  const v1::PlanDocument plan =
      read("steps:\n- {name: a, type: t, payload: &p {x: 1}}\n- {name: b, type: t, payload: *p}\n");
  CHECK(payload_of(plan.steps(1)) == json::parse(R"({"x":1})"));
}

TEST_CASE("<< merges mappings: what stands there wins, then the earlier ones of a list") {
  const v1::PlanDocument plan = read(R"(
x-small: &small {retry: {max_attempts: 2}, env: {A: small, B: small}, priority: 1}
x-common:
  - &large {priority: 9, title: large}
steps:
- {name: a, run: x, <<: *small}
- <<: [*small, *large]
  name: b
  run: x
  env: {A: own}
- {name: c, type: t, payload: {<<: {k: 1, l: 1}, l: 2, "<<": text}}
- &d {name: d, run: x, <<: *large}
- {<<: *d, name: e}
)");
  REQUIRE(plan.steps_size() == 5);
  CHECK(plan.steps(0).task().retry().max_attempts() == 2);
  CHECK(payload_of(plan.steps(0))["env"] == json::parse(R"({"A":"small","B":"small"})"));
  CHECK(plan.steps(1).task().priority() == 1);
  CHECK(plan.steps(1).task().title() == "large");
  CHECK(payload_of(plan.steps(1))["env"] == json::parse(R"({"A":"own"})"));
  CHECK(payload_of(plan.steps(2)) == json::parse(R"({"k":1,"l":2,"<<":"text"})"));
  CHECK(plan.steps(4).name() == "e");
  CHECK(plan.steps(4).task().title() == "large");
}

TEST_CASE("defaults count wherever they stand, and merged steps and defaults too") {
  for (const std::string text :
       {"steps:\n- {name: a}\n- {name: b, needs: a}\ndefaults: {type: t, priority: 3}\n",
        "defaults: {type: t, priority: 3}\nsteps:\n- {name: a}\n- {name: b, needs: a}\n",
        "x-all: &all\n  defaults: {type: t, priority: 3}\n  steps: [{name: a}, {name: b, needs: "
        "a}]\n<<: *all\n"}) {
    INFO(text);
    const v1::PlanDocument plan = read(text);
    REQUIRE(plan.steps_size() == 2);
    CHECK(plan.steps(1).task().priority() == 3);
    CHECK(plan.steps(1).needs(0) == "a");
  }
}

TEST_CASE("a plan without a name takes the file's, cut between characters") {
  const test::temporary_folder folder;
  const auto name_of = [&](const std::string& stem) {
    const auto path = (folder.path() / (stem + ".yaml")).string();
    std::ofstream{path} << "steps: [{name: a, run: x}]\n";
    const auto plan = plan_files::read_plan_file(path);
    REQUIRE(plan);
    return plan->head().name();
  };
  CHECK(name_of("short") == "short");
  std::string letters;
  for (int i = 0; i < 65; ++i) letters += "\xC3\xA4";
  CHECK(name_of(letters) == letters.substr(0, 128));
  CHECK(name_of("a" + letters) == ("a" + letters).substr(0, 127));
  CHECK(name_of("latin \xE4") == "latin \xEF\xBF\xBD");
  CHECK(name_of("a\nb") == "a b");
}

TEST_CASE("every plan and sub-plan has the plan flags, and 'edition: 2028' changes nothing") {
  const v1::PlanDocument plain = read("steps: [{name: a, plan: {steps: [{name: b, run: x}]}}]");
  for (const v1::PlanDocument& one : {plain, plain.steps(0).sub_plan().document()})
    CHECK((one.is_strict() && one.has_guarded_steps() && one.has_hermetic_cache() && one.has_guarded_inputs()));
  const std::string text =
      GENERATE("edition: 2028\nsteps: [{name: a, plan: {steps: [{name: b, run: x}]}}]",
               "steps: [{name: a, plan: {steps: [{name: b, run: x}], edition: 2028}}]",
               R"({"steps": [{"name": "a", "plan": {"steps": [{"name": "b", "run": "x"}]}}], "edition": 2028})");
  CHECK(read(text).DebugString() == plain.DebugString());
}

TEST_CASE("another edition and the key 'strict' are refused with the step to take, also in a sub-plan") {
  const auto [entry, says] = GENERATE(table<std::string, std::string>({
      {"edition: 2027", "every plan has the rules of 2028"},
      {"edition: 2029", "every plan has the rules of 2028"},
      {"edition: [2028]", "every plan has the rules of 2028"},
      {"strict: true", "every plan is strict"},
      {"strict: false", "every plan is strict"},
  }));
  const bool is_inner = GENERATE(false, true);
  const std::string own = "{" + entry + ", steps: [{name: b, run: x}]}";
  CAPTURE(own, is_inner);
  const auto plan = plan_files::read_plan(is_inner ? "steps: [{name: a, plan: " + own + "}]" : own, "plan.yaml");
  REQUIRE_FALSE(plan);
  CHECK(plan.failure().code == errc::invalid_argument);
  CHECK(plan.failure().field == (is_inner ? "steps[0].plan." : "") + entry.substr(0, entry.find(':')));
  CHECK_THAT(plan.failure().message,
             Catch::Contains(says) && Catch::Contains("Delete this key; see docs/upgrade/2.0.md"));
}

TEST_CASE("a plan of ten thousand steps is read") {
  std::string text = "steps:\n- {name: s0, run: 'true'}\n";
  for (int i = 1; i < 10'000; ++i) {
    text += "- {name: s" + std::to_string(i) + ", run: 'true', needs: [s" + std::to_string(i - 1) + "]}\n";
  }
  CHECK(read(text).steps_size() == 10'000);
}

TEST_CASE("a file that is not there is not found") {
  const auto document = plan_files::read_plan_file("/nonexistent/plan.yaml");
  REQUIRE_FALSE(document.has_value());
  CHECK(document.failure().code == errc::not_found);
}

TEST_CASE("a backoff of 0 takes the node's default, also over the plan's defaults") {
  const auto plan = read(
      "defaults: {retry: {backoff: 5s, backoff_max: 9s}}\n"
      "steps: [{name: a, run: x, retry: {backoff: 0, backoff_max: 0s}}]\n");
  CHECK(plan.steps(0).task().retry().backoff_initial_ms() == 0);
  CHECK(plan.steps(0).task().retry().backoff_max_ms() == 0);
}

TEST_CASE(
    "anchor names may have dots, slashes and non-ASCII letters, and scalars that look like them stay as they are") {
  // The first such anchor comes after more steps than one batch of events holds.
  const int plain_steps = GENERATE(0, 2'000);
  std::string text = "steps:\n";
  for (int i = 0; i < plain_steps; ++i) text += "- {name: s" + std::to_string(i) + ", run: ls *.txt}\n";
  const auto plan = read(text + R"(- name: a
  run: &list.v1 ls *.csv && echo &a.b *é.
  env: &env/défaut {"*.key": '&x.y'}
- {name: b, run: *list.v1, env: *env/défaut}
- {name: c, run: &list.v2 "\x41*.c"}
- {name: d, run: *list.v1}
)");
  REQUIRE(plan.steps_size() == plain_steps + 4);
  for (const int step : {0, 1, 3})
    CHECK(payload_of(plan.steps(plain_steps + step))["argv"][2] == "ls *.csv && echo &a.b *é.");
  CHECK(payload_of(plan.steps(plain_steps + 1))["env"] == json{{"*.key", "&x.y"}});
  CHECK(payload_of(plan.steps(plain_steps + 2))["argv"][2] == "A*.c");
}
