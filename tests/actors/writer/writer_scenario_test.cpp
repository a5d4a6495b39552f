// What the writer commits, answers and hands out, as text. A line "> STEP" is done; below it stands what came of it:
//   create TITLE...     one request each, all in the mailbox at once; the rule throws that creates "poison"
//   chain NAME...       a plan whose steps run one after the other
//   worker NAME SLOTS   connects; drop NAME: its connection breaks
//   complete NAME TITLE the worker reports the end of that task
//   full, room          of the store; fail: its next commit does
//   wait MS, crash, tasks
// Each is played by a node alone and by a member. Where the two differ, both are shown.
#include <iterator>
#include <map>

#include "tests/actors/writer/writing_node.hpp"
#include "tests/scenario_files.hpp"

namespace hive {
namespace {

using words = std::vector<std::string>;

std::string describe(const v1::Status& status) {
  return is_ok(status) ? "ok" : std::string(to_string(to_error(status).code));
}

class player : test::writing_node {
 public:
  explicit player(bool as_member) : writing_node(as_member) { begin(); }

  words play(const std::string& verb, const words& rest) {
    const int commits_before = store.commits();
    words said = ask_for(verb, rest);
    if (said.empty()) {
      said = cause(verb, rest);
    } else {
      said.push_back("commits " + std::to_string(store.commits() - commits_before));
    }
    for (auto& [name, worker] : workers_) {
      for (const auto& one : std::exchange(worker.inbox->assignments, {})) {
        const std::string title = get(one.task_id()).spec().title();
        said.push_back(name + " gets " + title + ", attempt " + std::to_string(one.attempt()));
        held_[{name, title}] = one;
      }
    }
    check_tables();
    return said;
  }

 private:
  /// The answers to a request; none: it is no request.
  words ask_for(const std::string& verb, const words& rest) {
    words said;
    if (verb == "create") {
      for (const auto& status : create_together(rest)) said.push_back(rest[said.size()] + " " + describe(status));
    } else if (verb == "chain") {
      const auto made =
          ask<v1::CreatePlanResponse>(of<caf::actor>(runtime->directory().plan_supervisor), test::chain_of(rest));
      said.push_back(made ? "ok" : describe(to_status(made.failure())));
    } else if (verb == "complete") {
      const auto& task = held_.at({rest.at(0), rest.at(1)});
      const auto done = complete(workers_.at(rest[0]), task.task_id(), task.attempt());
      said.push_back(describe(done ? done->items(0).status() : to_status(done.failure())));
    }
    return said;
  }

  words cause(const std::string& verb, const words& rest) {
    if (verb == "tasks") return list();
    if (verb == "worker") {
      workers_[rest.at(0)] = connect_worker(rest[0], static_cast<std::uint32_t>(std::stoul(rest.at(1))));
    } else if (verb == "drop") {
      disconnect(workers_.at(rest.at(0)));
    } else if (verb == "full" || verb == "room") {
      store.set_nearly_full(verb == "full");
    } else if (verb == "fail") {
      store.fail_commits({errc::internal, "failed by the scenario", {}}, 1);
    } else if (verb == "wait") {
      advance(std::chrono::milliseconds(std::stoi(rest.at(0))));
    } else if (verb == "crash") {
      begin_again();
    } else {
      FAIL("there is no step " << verb);
    }
    return {};
  }

  words list() {
    const auto page = ask<v1::ListTasksResponse>(tasks(), v1::ListTasksRequest{});
    REQUIRE(page);
    words said;
    for (const auto& task : page->tasks())
      said.push_back(task.spec().title() + " " + v1::TaskState_Name(task.status().state()));
    return said;
  }

  std::map<std::string, connected_worker> workers_;
  std::map<std::pair<std::string, std::string>, v1::TaskAssignment> held_;  // by worker and title
};

std::string play_both(const std::string& scenario) {
  player alone(false);
  player member(true);
  std::string played;
  const auto show = [&](const char* who, const words& said) {
    for (const auto& line : said) played += who + line + "\n";
  };
  std::istringstream lines(scenario);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("  ")) continue;
    played += line + "\n";
    if (!line.starts_with("> ")) continue;
    std::istringstream step(line.substr(2));
    std::string verb;
    step >> verb;
    const words rest{std::istream_iterator<std::string>(step), {}};
    const words of_alone = alone.play(verb, rest);
    const words of_member = member.play(verb, rest);
    show(of_alone == of_member ? "  " : "  alone: ", of_alone);
    if (of_alone != of_member) show("  member: ", of_member);
  }
  return played;
}

}  // namespace

TEST_CASE("each scenario of the writer ends as it is written") { test::check_scenarios(HIVE_SCENARIOS, play_both); }

}  // namespace hive
