#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/app.hpp"

namespace hive {

struct test_node_options {
  /// The node's clock jumps to its next timer whenever no task is queued or running, so a wait of days ends at once.
  /// Turn it off if the test cancels or signals a run that sleeps or waits with a timeout, which could end first.
  bool skip_time = true;
  /// Further arguments of hived, such as {"--set", "workers.grace_ms=500"}.
  std::vector<std::string> arguments{};
};

/// A real node for one test, on free ports of the loopback interface and in a temporary folder. The program is the one
/// that the variable HIVED names, or else `hived` on the PATH. It ignores this process's HIVE_ variables.
///
///     hive::test_node node;
///     hive::app app{"shop", node.options()};
///
/// Declare the node before its apps, so that it ends after them. It also ends if the process crashes or is killed. The
/// calls are thread-safe.
class test_node {
 public:
  /// Returns when the node serves. Throws call_error: not_found without a program, and unavailable, with the end of the
  /// node's log, if it ends or is not ready within a minute.
  explicit test_node(const test_node_options& chosen = {});
  /// Kills the node, and removes its folder.
  ~test_node();
  test_node(const test_node&) = delete;
  test_node& operator=(const test_node&) = delete;

  /// The options of an app that uses this node, whatever the environment says. Its worker replays each workflow after
  /// every entry of the journal, so code that makes other calls or passes other data in a replay parks its run.
  ///
  /// If a bug parks a run or its child, `run` and `result` throw call_error with the reason, instead of waiting for a
  /// fix. So they do if a step or child keeps failing for 20 more tries. A callback of `then` keeps waiting.
  [[nodiscard]] app_options options() const;
  /// The address of the HTTP API, for programs in other languages.
  [[nodiscard]] const std::string& url() const;
  /// What the node has logged so far.
  [[nodiscard]] std::string log() const;

 private:
  struct state;
  std::unique_ptr<state> state_;
};

}  // namespace hive
