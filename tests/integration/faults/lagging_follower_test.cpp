// A follower that has not applied a change yet must not refuse, for good, what that change allows.
#include <array>
#include <catch2/catch.hpp>
#include <fstream>

#include "client/calls/single_call.hpp"
#include "client/files.hpp"
#include "core/state/rules_level.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/integration/support/fault_folder.hpp"

using namespace hive;
using namespace hive::test;
using namespace std::chrono_literals;

namespace {

/// Three members, of which one follower applies nothing until catch_up().
struct lagging_follower {
  lagging_follower() {
    REQUIRE(eventually([&] {
      const auto status = members.status(lagging);
      return status && status->rules_level() == core::rules_level_max;
    }));
    config::client_config settings;
    settings.endpoint = "localhost:" + members.endpoint(lagging).substr(members.endpoint(lagging).rfind(':') + 1);
    settings.prefer = "any";
    const auto opened = channel::open(settings);
    REQUIRE(opened);
    follower = *opened;
    REQUIRE(client{follower}.read_barrier());
    faults[lagging].set("stuck", "replicator");
  }
  ~lagging_follower() { catch_up(); }

  void catch_up() const { faults[lagging].clear("stuck"); }

  [[nodiscard]] cluster_network network() const {
    cluster_network made;
    for (const auto& one : faults) {
      made.prefixes.push_back({"env"});
      for (const auto& variable : one.environment()) made.prefixes.back().push_back(variable);
    }
    return made;
  }

  temporary_folder folder;
  std::vector<fault_folder> faults{3};
  cluster members{3, {"--set", "files.store=" + folder.path().string() + "/store"}, {}, network()};
  std::size_t lagging = (members.wait_leader() + 1) % 3;
  std::shared_ptr<client> leader = members.connect();
  std::shared_ptr<channel> follower;
};

template <class Request>
Request asked_by_scope(const std::string& task_type, Request request) {
  request.mutable_caller()->set_name("team");
  request.mutable_caller()->mutable_scope()->add_task_types(task_type);
  return request;
}

template <class Response>
errc code_of(const result<Response>& answer) {
  return answer ? errc::none : answer.failure().code;
}

}  // namespace

TEST_CASE_METHOD(lagging_follower, "a follower catches up before it refuses to read a file") {
  std::ofstream{folder.path() / "note"} << "content";
  const auto file = file_client{*leader}.put(folder.path() / "note");
  if (!file) FAIL(to_string(file.failure()));
  const auto listing = file_client{*leader}.list(file->tree());
  REQUIRE(listing);
  const auto worker = members.start_worker("w1", 1);
  auto spec = task_of("hang");
  spec.set_payload(R"({"$file":")" + file->tree() + R"(","bytes":7})");
  const auto made = leader->create_task(spec);
  REQUIRE(made);
  REQUIRE(eventually([&] {
    const auto task = leader->get_task(made->id);
    return task && task->status().attempt() == 1;
  }));
  REQUIRE(code_of(client{follower}.get_task(made->id)) == errc::not_found);

  v1::GetTreeRequest tree;
  tree.set_tree(file->tree());
  v1::GetPieceRequest piece;
  piece.set_tree(file->tree());
  piece.set_hash(listing->entries(0).pieces(0));
  const auto for_task = [&](auto request, std::uint32_t attempt) {
    request.set_tree(file->tree());
    request.set_task_id(made->id.value);
    request.set_attempt(attempt);
    return request;
  };
  auto task_piece = for_task(v1::GetTaskPieceRequest{}, 1);
  task_piece.set_hash(piece.hash());
  std::array trees{ask(*follower, for_task(v1::GetTaskTreeRequest{}, 1)), ask(*follower, tree)};
  std::array pieces{ask(*follower, task_piece), ask(*follower, piece), ask(*follower, asked_by_scope("hang", piece))};
  auto out_of_scope = ask(*follower, asked_by_scope("other", piece));
  auto not_leased = ask(*follower, for_task(v1::GetTaskTreeRequest{}, 2));
  CHECK(trees[0].wait_for(300ms) == std::future_status::timeout);

  catch_up();
  for (auto& one : trees) CHECK(code_of(one.get()) == errc::none);
  for (auto& one : pieces) {
    const auto read = one.get();
    CHECK((read ? read->data() : to_string(read.failure())) == "content");
  }
  CHECK(code_of(out_of_scope.get()) == errc::permission_denied);
  CHECK(code_of(not_leased.get()) == errc::permission_denied);
}

TEST_CASE_METHOD(lagging_follower, "a follower leaves it to the leader to refuse a change because of the tables") {
  v1::TriggerScheduleRequest trigger;
  trigger.set_name("unknown");
  v1::ResumeScheduleRequest resume;
  resume.set_name("unknown");
  v1::TestWebhookRequest test;
  test.set_name("unknown");
  CHECK(code_of(ask(*follower, trigger).get()) == errc::not_leader);
  CHECK(code_of(ask(*follower, resume).get()) == errc::not_leader);
  CHECK(code_of(ask(*follower, test).get()) == errc::not_leader);

  v1::PlanDocument document;
  document.add_steps()->set_name("only");
  *document.mutable_steps(0)->mutable_task() = task_of("noop");
  const auto plan = leader->submit_plan(document);
  REQUIRE(plan);
  catch_up();
  REQUIRE(client{follower}.read_barrier());
  v1::RerunPlanRequest rerun;
  rerun.set_plan_id(plan->plan_id());
  CHECK(code_of(ask(*follower, asked_by_scope("other", rerun)).get()) == errc::not_leader);
}
