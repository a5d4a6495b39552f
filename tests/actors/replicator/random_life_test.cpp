// Random lives of three members with the real rules, writer and stores, in virtual time. Messages take their time, so
// that leaders are deposed with entries that they have executed; rules throw, a level is raised, disks fail, are
// full, flip a bit or are emptied, and the power goes in the middle of a commit, between kills and partitions.
// (tests/replication has far more lives, of the driver alone.)
#include <cstdlib>
#include <deque>

#include "core/state/rules_level.hpp"
#include "tests/actors/poison.hpp"
#include "tests/actors/replicator/cluster_fixture.hpp"
#include "tests/actors/replicator/disk_image.hpp"
#include "tests/core/model/random_source.hpp"

using namespace hive;
using namespace hive::test;
using std::chrono::milliseconds;

namespace {

/// That the lives have come to what they are for.
struct coverage {
  std::uint64_t given_up = 0;  // requests that were executed by a leader that was deposed
  std::uint64_t failed_rules = 0;
  std::uint64_t completions = 0;
  std::uint64_t torn_commits = 0;
  std::uint64_t found_flips = 0;
  std::uint64_t replaced_voters = 0;
};

class random_life : cluster_fixture {
 public:
  random_life(std::uint64_t seed, coverage& seen) : random_(seed), seen_(seen) {
    latency = milliseconds(10 * random_.below(4));
    // One cluster in four begins with the previous release.
    for (std::uint64_t id = 1; id <= 3 && seed % 4 == 0; ++id) members[id].rules_level_max = core::rules_level_min;
    found(3);
    await_leader();
  }
  /// Answers that are still to come find this object whole.
  ~random_life() {
    for (const auto& session : std::exchange(sessions, {})) caf::anon_send_exit(session, caf::exit_reason::kill);
    settle();
  }

  void act() {
    const std::uint64_t id = 1 + random_.below(3);
    switch (random_.below(32)) {
      case 0:
        return upgrade(id);
      case 1:
        return kill(id);
      case 2:
        return cut(id, id % 3 + 1);
      case 3:
        for (const std::uint64_t leader : leaders()) {
          for (std::uint64_t other = 1; other <= 3; ++other) cut(leader, other);
          for (int i = 0; i < 3; ++i) work_with(leader);
        }
        return;
      case 4:
        members.at(id).used_store->fails = true;
        advance(milliseconds(100));
        members.at(id).used_store->fails = false;
        return;
      case 5:
        return advance(milliseconds(random_.below(3'000)));
      case 6:
      case 7:
        heal();
        return advance(milliseconds(random_.below(2'000)));
      case 8:
        return cut_power(id);
      case 9:
        members.at(id).used_store->at_next_commit = [](auto&) {
          return error{errc::resource_exhausted, "the disk is full", {}};
        };
        return;
      default:
        for (const std::uint64_t leader : leaders()) work_with(leader);
        advance(milliseconds(10 * random_.below(4)));
    }
  }

  /// One voter at a time loses its data, and an operator takes it in again, step by step among the other faults.
  void act_on_disks() {
    if (emptied_ != 0) return replace_emptied();
    const std::uint64_t id = 1 + random_.below(3);
    if (random_.is_one_in(2)) return flip_bit(id);
    empty(id);
  }

  void check_end() {
    heal();
    for (std::uint64_t id = 1; id <= 3; ++id) upgrade(id);
    for (int i = 0; i < 300 && emptied_ != 0; ++i) {
      replace_emptied();
      advance(milliseconds(100));
    }
    for (std::uint64_t id = 1; id <= 3 && emptied_ != 0; ++id) UNSCOPED_INFO(status(id).ShortDebugString());
    REQUIRE(emptied_ == 0);
    advance(milliseconds(3'000));
    create_around_poison(await_leader());
    advance(milliseconds(1'000));
    CHECK_FALSE(acknowledged_.empty());
    for (const auto& [task, payload] : acknowledged_) CHECK(require_task(task).spec().payload() == payload);
    for (const std::uint64_t task : completed_) CHECK(require_task(task).status().state() == v1::TASK_STATE_COMPLETED);
    // The id of a task that was given up is another one's by now, and an attempt would be counted again.
    std::set<std::pair<std::uint64_t, std::uint32_t>> leases;
    for (const worker& one : workers_) {
      for (const auto& assigned : one.inbox->assignments) {
        const v1::Task task = require_task(assigned.task_id());
        CHECK(task.spec().payload() == assigned.spec().payload());
        CHECK(task.status().attempt() >= assigned.attempt());
        CHECK(leases.emplace(assigned.task_id(), assigned.attempt()).second);
      }
    }
    CHECK(status(1).rules_level() == core::rules_level_max);
    // Workers that are given up make entries, too: at some moment all have applied the same.
    for (int i = 0; i < 100 && !have_same_digest(); ++i) advance(milliseconds(10));
    check_same_state();
  }

 private:
  struct worker {
    std::uint64_t node = 0;
    caf::actor actor;
    std::shared_ptr<session_inbox> inbox = std::make_shared<session_inbox>();
    v1::Worker registered = {};
    std::size_t reported = 0;  // of its assignments
  };

  void upgrade(std::uint64_t id) {
    stop(id);
    members[id].rules_level_max = core::rules_level_max;
    start(id);
  }

  /// What only memory had is lost, as the rows of entries that were applied a moment ago.
  void kill(std::uint64_t id) { start_from(id, disk_image{members.at(id).folder->path()}); }

  /// In the middle of the next commit, whose entries a leader has sent by then.
  void cut_power(std::uint64_t id) {
    member& node = members.at(id);
    std::optional<disk_image> image;
    node.used_store->at_next_commit = [&](persistence::write_transaction& real) -> result<void> {
      image.emplace(node.folder->path());
      REQUIRE(real.commit());
      seen_.torn_commits += image->tear_towards(disk_image{node.folder->path()}, random_) ? 1 : 0;
      node.used_store->fails = true;
      return error{errc::unavailable, "the power is gone", {}};
    };
    for (const std::uint64_t leader : leaders()) create_around_poison(leader);
    advance(latency);
    node.used_store->at_next_commit = {};
    if (image) start_from(id, *image);
  }

  /// The node refuses to start, unless the data file holds that batch by now.
  void flip_bit(std::uint64_t id) {
    disk_image image{members.at(id).folder->path()};
    if (!image.flip_bit(random_)) return;
    stop(id);
    image.put_back(members.at(id).folder->path());
    const auto failure = failure_to_open(id);
    if (!failure) return start(id);
    CHECK(failure->code == errc::data_loss);
    CHECK_THAT(failure->message, Catch::Contains("is damaged at byte"));
    ++seen_.found_flips;
    empty(id);
  }
  std::optional<error> failure_to_open(std::uint64_t id) {
    const auto opened = persistence::store::open(options_of(id));
    return opened ? std::nullopt : std::optional{opened.failure()};
  }

  void empty(std::uint64_t id) {
    stop(id);
    for (const auto& file : std::filesystem::directory_iterator(members.at(id).folder->path()))
      std::filesystem::remove_all(file);
    start(id);
    emptied_ = id;
  }

  /// The next step of docs/operate/cluster.md, by what the leader shows.
  void replace_emptied() {
    for (const std::uint64_t leader : leaders()) {
      const auto shown = status(leader);
      if (shown.is_change_pending()) continue;
      const auto found = std::find_if(shown.members().begin(), shown.members().end(),
                                      [this](const auto& one) { return one.node_id() == emptied_; });
      v1::ChangeClusterRequest request;
      if (found == shown.members().end()) {
        request.mutable_add()->set_node_id(emptied_);
        request.mutable_add()->set_endpoint(endpoint(emptied_));
      } else if (found->role() != v1::MEMBER_ROLE_VOTER) {
        request.mutable_promote()->set_node_id(emptied_);
      } else if (status(emptied_).role() == "waiting") {
        request.mutable_replace()->set_node_id(emptied_);
      } else if (leader == emptied_ || status(emptied_).term() == shown.term()) {
        emptied_ = 0;
        ++seen_.replaced_voters;
        return;
      } else {
        continue;  // this leader is deposed and does not know it
      }
      caf::anon_send(manager(leader), request);
      settle();
    }
  }

  void start_from(std::uint64_t id, const disk_image& image) {
    stop(id);
    image.put_back(members.at(id).folder->path());
    start(id);
  }

  /// Does not wait for the answer.
  template <class Response, class Request, class OnAnswer>
  void send(const caf::actor& from, const caf::strong_actor_ptr& to, Request request, OnAnswer on_answer) {
    caf::anon_send(from, actor_task([=, this](caf::event_based_actor* self) {
                     self->request(caf::actor_cast<caf::actor>(to), caf::infinite, request)
                         .then([on_answer](const Response& response) { on_answer(response); },
                               [this](const caf::error& failure) {
                                 if (to_error(failure).message.find("leadership was lost") == 0) ++seen_.given_up;
                               });
                   }));
    settle();
  }
  caf::actor new_actor(const std::shared_ptr<session_inbox>& inbox) {
    return sessions.emplace_back(system.spawn(recording_session, inbox));
  }

  void work_with(std::uint64_t leader) {
    if (random_.is_one_in(6)) return connect(leader);
    if (random_.is_one_in(2)) return create_around_poison(leader);
    for (worker& one : workers_) {
      if (one.node == leader && one.reported < one.inbox->assignments.size()) complete_next(one);
    }
  }

  void connect(std::uint64_t id) {
    worker& made = workers_.emplace_back();
    made.node = id;
    made.actor = new_actor(made.inbox);
    v1::RegisterWorkerRequest request;
    request.set_is_executor(true);
    request.mutable_spec()->set_name("w" + std::to_string(random_.below(2)));
    request.mutable_spec()->set_slots(3);
    request.mutable_spec()->set_incarnation(workers_.size());
    send<v1::RegisterWorkerResponse>(made.actor, members.at(id).runtime->directory().worker_registry, request,
                                     [&made](const auto& response) { made.registered = response.worker(); });
  }

  void complete_next(worker& one) {
    const v1::TaskAssignment& assigned = one.inbox->assignments[one.reported++];
    v1::ReportTasksRequest request;
    request.set_worker_id(one.registered.id());
    request.set_session(one.registered.session());
    v1::TaskReport& report = *request.add_reports();
    report.set_task_id(assigned.task_id());
    report.set_attempt(assigned.attempt());
    report.mutable_completed();
    send<v1::ReportTasksResponse>(one.actor, members.at(one.node).runtime->directory().dispatcher, request,
                                  [this, task = assigned.task_id()](const auto& response) {
                                    if (!is_ok(response.items(0).status())) return;
                                    completed_.insert(task);
                                    ++seen_.completions;
                                  });
  }

  void create_around_poison(std::uint64_t id) {
    v1::CreateTasksRequest request;
    for (const std::size_t padding : {0U, 0U, 1'000U}) {
      auto& spec = *request.add_specs();
      spec.set_type("noop");
      spec.set_payload(std::to_string(++payloads_) + std::string(padding, ' '));
    }
    test::poison::set_key(*request.mutable_specs(1), "poison " + std::to_string(payloads_));
    send<v1::CreateTasksResponse>(
        client_, members.at(id).runtime->directory().task_manager, request, [this, request](const auto& made) {
          CHECK(made.items(1).status().code() == v1::ERROR_CODE_INTERNAL);
          ++seen_.failed_rules;
          for (const int i : {0, 2})
            CHECK(acknowledged_.emplace(made.items(i).task_id(), request.specs(i).payload()).second);
        });
  }

  v1::Task require_task(std::uint64_t id) {
    auto task = get(1, id);
    REQUIRE(task);
    return *task;
  }
  bool have_same_digest() {
    std::set<std::string> digests;
    for (auto& [id, node] : members) digests.emplace(node.store->read()->get(core::table::meta, "digest").value());
    return digests.size() == 1;
  }

  random_source random_;
  coverage& seen_;
  caf::actor client_ = new_actor(std::make_shared<session_inbox>());
  std::deque<worker> workers_;
  std::map<std::uint64_t, std::string> acknowledged_;  // with their payloads
  std::set<std::uint64_t> completed_;
  int payloads_ = 0;
  std::uint64_t emptied_ = 0;  // the node that does not vote again yet
};

std::uint64_t number_from(const char* variable, std::uint64_t otherwise) {
  const char* const asked = std::getenv(variable);
  return asked != nullptr ? std::strtoull(asked, nullptr, 10) : otherwise;
}

const std::uint64_t first = number_from("HIVE_PROPERTY_SEED", 1);
const std::uint64_t count = number_from("HIVE_PROPERTY_SEQUENCES", 20);

}  // namespace

TEST_CASE("members agree, and nothing has left them that was not committed, whatever came between") {
  coverage seen;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    CAPTURE(seed);
    random_life life(seed, seen);
    for (int i = 0; i < 150; ++i) life.act();
    life.check_end();
  }
  if (count < 20) return;
  CHECK(seen.given_up > count);
  CHECK(seen.failed_rules > count);
  CHECK(seen.completions > count);
  CHECK(seen.torn_commits > count);
}

TEST_CASE("members agree, and have all that was acknowledged, while one voter after the other loses its data") {
  coverage seen;
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    CAPTURE(seed);
    random_life life(seed, seen);
    for (int i = 1; i <= 150; ++i) {
      life.act();
      if (i % 4 == 0) life.act_on_disks();
    }
    life.check_end();
  }
  if (count < 20) return;
  CHECK(seen.found_flips > count / 2);
  CHECK(seen.replaced_voters > count);
}
