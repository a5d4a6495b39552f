#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tests/core/plans/plan_fixture.hpp"

namespace hive::test {

/// Plays one plan file on the rules, with one worker that does as a script says, and tells what became of each step.
/// The lines of a script:
///
///   build: exits 1 | prints ok    what attempt after attempt does; the last one is repeated. Also `stays`: until it is
///                                 asked to stop. Without a line a step completes and prints its name.
///   test[2]: exits 1              the same of an item; without a line it does what its step does
///   target: test | docs           of the plan
///   the worker has: gpu | linux   capabilities, in the order of their bytes
///   when build runs: cancel       once, when its worker has it; `ends`: when it has ended
///   when idle: approve ship       when nothing can go on by itself, one line after the other
///   at the end: retry             when the plan has ended
///
/// Commands: pause, resume, cancel, cancel-all, retry, `cancel STEP`, `approve STEP JSON`, `reject STEP`, later (by a
/// minute). Time goes on by itself to the next timer when nothing runs.
class plan_player {
 public:
  std::string play(const std::string& document, const std::vector<std::string>& script);

 private:
  struct cue {
    std::string when;  // "build runs", "build ends", "idle", "the end"
    std::string command;
  };

  void read_script(const std::vector<std::string>& script);
  bool go_on();
  void take_leases();
  bool end_one();
  void end_attempt(const std::string& step);
  bool cue_command(const std::string& when);
  void command(const std::string& text);
  void answer(const std::string& step, bool is_approved, const std::string& data);
  const std::vector<std::string>& script_of(const std::string& step);
  [[nodiscard]] std::string describe() const;
  [[nodiscard]] std::string describe_items(const v1::TaskStatus& array) const;

  core::plan_fixture on_;
  std::map<std::string, std::vector<std::string>> attempts_;
  std::vector<cue> cues_;
  std::vector<std::string> refusals_;  // of answers
  std::set<std::string> running_;
  std::vector<std::string> order_;  // of leases
  std::vector<std::string> steps_;  // in the order of the document
  std::vector<std::string> items_;  // in the order of their first leases
};

}  // namespace hive::test
