#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "apps/executor/guardian/guardian_messages.hpp"

namespace hive::executor {

/// A small process beside a worker that starts the tasks' processes. It has one thread, and it is the parent of what it
/// starts and of whatever loses its parent below it. So it
///  - reaps the dead at once,
///  - waits for a run's background processes, if the run asks for that,
///  - ends what a run leaves behind: its group, and processes that left the group, known by the run's token,
///  - ends everything when the worker ends, in whatever way.
class guardian {
 public:
  /// `control`: the worker's end of life, and where the streams of its slots come from.
  explicit guardian(unique_fd control);
  guardian(const guardian&) = delete;
  guardian& operator=(const guardian&) = delete;
  ~guardian() = default;

  /// Until the worker is gone, and all that this has started.
  void run();

 private:
  using clock = std::chrono::steady_clock;
  using run_id = std::uint64_t;

  /// A run's wait for its background processes, which begins when its leader ends.
  struct background_wait {
    bool includes_daemons = false;
    clock::time_point began_at = {};
    bool has_leader_failed = false;
    bool is_reported = false;                          // the worker has been told what the run waits for
    std::optional<clock::time_point> idle_since = {};  // processes are left, but none to wait for
  };

  /// A slot of the worker, and the run in it.
  struct slot {
    unique_fd socket;  // closed: the worker has given the run up
    std::string incoming;
    /// The standard files of the run. Its outputs stay open here until all is told of it: the worker, which waits for
    /// their ends too, wakes up once.
    std::vector<unique_fd> files;
    run_id run = 0;           // changes with each run
    pid_t leader = 0;         // 0: nothing runs
    bool has_ended = false;   // the leader has, and its status is known
    bool owns_group = false;  // no other process can have the group's number
    bool holds_resources = false;
    bool has_killed_background = false;
    std::optional<background_wait> wait;  // from the start until nothing is left to wait for, or the run is killed
    int status = 0;
    std::uint64_t peak_memory_bytes = 0;
    std::int64_t cpu_ms = 0;
    std::string token;
    clock::time_point give_up_at;
  };
  using slot_id = std::uint64_t;

  void watch(int fd, std::uint64_t number) const;
  void accept_slots();
  void read_slot(slot_id id);
  bool take_order(slot_id id, slot& from);
  void start(slot_id id, slot& in, const order_header& header, char* body);
  void give_up(slot_id id);
  void expect_end(slot_id id, slot& of);
  void signal_run(slot_id id, slot& of, int number);
  static void stop_waiting(slot& of);
  void reap();
  std::vector<pid_t> update_adopted();
  void wait_for_background(slot& of, const std::vector<pid_t>& adopted);
  void end_what_is_left();
  [[nodiscard]] run_id owner_of(pid_t pid) const;
  bool finish(slot& of, pid_t left);
  [[nodiscard]] int milliseconds_to_next_look() const;

  unique_fd control_;
  unique_fd child_signal_;
  unique_fd poller_;
  std::map<slot_id, slot> slots_;
  std::unordered_map<pid_t, slot_id> leaders_;
  std::map<slot_id, slot*> ending_;            // whose leader has ended, or was told to for good
  std::unordered_map<pid_t, run_id> adopted_;  // who lost their parent, and the run that they are of; 0: unknown
  slot_id last_slot_ = 1;                      // 0 and 1 are the control socket and the signals
  run_id last_run_ = 0;
  bool is_over_ = false;
};

}  // namespace hive::executor
