// What hivectl does with schedules and definitions that a real node has stored.
#include <fstream>
#include <optional>

#include <google/protobuf/text_format.h>
#include <catch2/catch.hpp>
#include <nlohmann/json.hpp>

#include "client/client.hpp"
#include "persistence/store.hpp"
#include "tests/integration/support/process.hpp"
#include "tests/migration/old_data.hpp"
#include "tests/temporary_folder.hpp"

namespace hive {
namespace {

constexpr int failed_precondition = 14;

struct stored_work {
  void start(const std::vector<std::string>& environment = {}) {
    const auto ports = data / "ports.json";
    node.reset();
    std::filesystem::remove(ports);
    node.emplace(std::vector<std::string>{HIVE_PROGRAM_FOLDER "/hived", "--data-dir", data.string(), "--listen",
                                          "127.0.0.1:0", "--metrics-listen", "127.0.0.1:0"},
                 folder.path() / "log", environment);
    test::eventually([&] { return std::filesystem::exists(ports) || !node->is_running(); });
    INFO(node->output());
    REQUIRE(std::filesystem::exists(ports));
    endpoint = "127.0.0.1:" + nlohmann::json::parse(std::ifstream{ports}).at("clients").dump();
  }

  /// The definition "d" and the schedule "s" run a command, as release 1.4.0 stored it from a request without flags.
  void store_old_work() const {
    constexpr auto how = test::stored_as::no_edition;
    v1::PlanDocument document;
    REQUIRE(google::protobuf::TextFormat::ParseFromString(
        R"(name: 'd' steps { name: 'a' task { type: 'process' payload: '{"argv": ["true"]}' } })", &document));
    test::old_data old;
    v1::Command define;
    define.mutable_define_plan()->set_name("d");
    *define.mutable_define_plan()->mutable_document() = document;
    *define.mutable_define_plan()->mutable_create_plan() = test::prepare_as(how, document);
    old.applied(define);
    v1::Command schedule;
    v1::SetSchedule& set = *schedule.mutable_set_schedule();
    set.mutable_spec()->set_name("s");
    set.mutable_spec()->set_every_ms(3'600'000);
    set.set_next_fire_unix_ms(test::old_data::now_unix_ms + 3'600'000);
    set.set_next_start_unix_ms(set.next_fire_unix_ms());
    *set.mutable_spec()->mutable_plan() = document;
    *set.mutable_plan() = test::prepare_as(how, document);
    old.applied(schedule);

    persistence::store_options options;
    options.folder = data;
    const auto store = persistence::store::open(options).value();
    const auto change = store->write();
    for (std::size_t i = 0; i < core::table_count; ++i) {
      const auto where = static_cast<core::table>(i);
      old.tables.scan(where, {}, [&](std::string_view name, std::string_view value) {
        change->put(where, name, value);
        return true;
      });
    }
    REQUIRE(change->commit());
  }

  [[nodiscard]] test::finished hivectl(std::vector<std::string> words) const {
    words.insert(words.begin(), {HIVE_PROGRAM_FOLDER "/hivectl", "--endpoint", endpoint});
    return test::run(std::move(words), {"HIVE_CONFIG="});
  }
  /// Requires success, and returns the output.
  std::string done(std::vector<std::string> words) const {
    const test::finished ended = hivectl(std::move(words));
    INFO(ended.output);
    REQUIRE(ended.status == 0);
    return ended.output;
  }

  test::temporary_folder folder;
  std::filesystem::path data = folder.path() / "data";
  std::string plan_file = folder.write("d.yaml", "name: d\nsteps: [{name: a, run: 'true'}]\n");
  std::optional<test::process> node;
  std::string endpoint;
};

}  // namespace

TEST_CASE_METHOD(stored_work, "apply leaves a schedule unchanged that has only got the node's defaults") {
  const std::string task = GENERATE("{type: send}", "{type: send, retry: {max_attempts: 2}}", "{run: 'true'}");
  CAPTURE(task);
  const auto apply = [&](const std::string& every) {
    return done(
        {"apply", "-f", folder.write("s.yaml", "schedules:\n  s: {every: " + every + ", task: " + task + "}\n")});
  };
  start();
  CHECK(apply("1000h") == "schedule s  created\n");
  CHECK(apply("1000h") == "schedule s  unchanged\n");
  start({"HIVE_TASKS_RETRY_ATTEMPTS=5"});
  CHECK(apply("1000h") == "schedule s  unchanged\n");
  CHECK(apply("2000h") == "schedule s  updated\n");
  CHECK(apply("2000h") == "schedule s  unchanged\n");
}

TEST_CASE_METHOD(stored_work, "apply leaves a definition unchanged that has only got the node's defaults") {
  const std::string file = folder.write(
      "f.yaml", "name: f\nsteps: [{name: a, type: send}]\nfinally: [{name: z, type: send, fails_plan: false}]\n");
  start();
  CHECK_THAT(done({"apply", "-f", file}), Catch::Contains("definition f  created"));
  CHECK_THAT(done({"apply", "-f", file}), Catch::Contains("definition f  unchanged"));
}

TEST_CASE_METHOD(stored_work, "a definition that the conversion has refused runs once its file is applied again") {
  store_old_work();
  start();
  for (const std::vector<std::string>& words : {std::vector<std::string>{"plan", "run", "d"},
                                                {"plan", "run", "d", "--dry-run"},
                                                {"schedule", "create", "t", "--every", "1h", "--definition", "d"}}) {
    const test::finished refused = hivectl(words);
    CHECK(refused.status == failed_precondition);
    CHECK_THAT(refused.output, Catch::Contains("version 1 of the definition \"d\" was stored before release 2.0") &&
                                   Catch::Contains("apply it again"));
  }
  CHECK_THAT(done({"apply", "-f", plan_file}), Catch::Contains("updated; version 2"));
  done({"plan", "run", "d"});
}

TEST_CASE_METHOD(stored_work, "an old definition that a program has read is stored again only without its label") {
  store_old_work();
  start();
  config::client_config settings;
  settings.endpoint = endpoint;
  const auto connection = connect(settings).value();
  v1::DefinePlanRequest request;
  *request.mutable_document() = connection->get_definition("d").value().document();
  const auto refused = connection->define_plan(request);
  REQUIRE_FALSE(refused);
  CHECK(refused.failure().code == errc::failed_precondition);
  CHECK_THAT(refused.failure().message, Catch::Contains("remove its label hive.rules"));
  v1::DefinePlanRequest outer;
  outer.set_name("outer");
  v1::PlanStepSpec& step = *outer.mutable_document()->add_steps();
  step.set_name("a");
  *step.mutable_sub_plan()->mutable_document() = request.document();
  CHECK_THAT(connection->define_plan(outer).failure().message, Catch::Contains("remove its label hive.rules"));
  request.mutable_document()->clear_labels();
  CHECK(connection->define_plan(request).value().definition().version() == 2);
}

TEST_CASE_METHOD(stored_work, "a schedule with an old plan is updated only together with its plan") {
  store_old_work();
  start();
  const test::finished refused = hivectl({"schedule", "update", "s", "--every", "2h"});
  CHECK(refused.status == failed_precondition);
  CHECK_THAT(refused.output, Catch::Contains("stored before release 2.0") && Catch::Contains("--plan FILE"));
  CHECK_THAT(done({"schedule", "show", "s", "-o", "json"}), Catch::Contains(R"("every_ms": 3600000)"));
  done({"schedule", "update", "s", "--plan", plan_file});
  done({"schedule", "update", "s", "--every", "2h"});
}

}  // namespace hive
