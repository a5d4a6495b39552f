#include "apps/executor/guardian/guardian.hpp"

#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <set>
#include <utility>

#include "apps/executor/guardian/leftovers.hpp"
#include "apps/executor/guardian/spawn.hpp"
#include "base/file_limit.hpp"

namespace hive::executor {
namespace {

constexpr std::uint64_t control_number = 0;
constexpr std::uint64_t signal_number = 1;
/// A run's leftovers that live on after SIGKILL for so long hold its end up no longer.
constexpr std::chrono::milliseconds leftover_patience{1'000};
/// A killed process can take long to free a GPU or much memory, and the next task must not start beside it.
constexpr std::chrono::milliseconds release_patience{60'000};
/// A shorter wait for background processes is not worth a line in the task's log.
constexpr std::chrono::milliseconds wait_report_delay{1'000};
constexpr std::size_t reported_waits_max = 8;
/// After a failure, a process such as `tee` still has the error message to write.
constexpr std::chrono::milliseconds wait_after_failure{1'000};
/// A process that is exiting looks like a daemon until its children are adopted.
constexpr std::chrono::milliseconds daemon_confirmation_time{100};
constexpr std::chrono::milliseconds poll_interval_min{20};
constexpr std::chrono::milliseconds poll_interval_max{1'000};
/// A wait's poll interval is its age divided by this, so the backoff begins after one second.
constexpr int poll_backoff_divisor = 50;
constexpr int farewell_patience_ms = 10'000;
constexpr std::size_t read_bytes = 64 << 10;

std::chrono::steady_clock::time_point end_of_patience(bool holds_resources) {
  return std::chrono::steady_clock::now() + (holds_resources ? release_patience : leftover_patience);
}

}  // namespace

guardian::guardian(unique_fd control) : control_(std::move(control)) {
  ::prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
  raise_file_limit();
  // What a worker ignores is not ignored by what is started. An ignored SIGCHLD would reap by itself.
  for (int number = 1; number < NSIG; ++number) ::signal(number, SIG_DFL);
  sigset_t all;
  ::sigfillset(&all);
  // A signal to the worker's group, or to all of its service, is the worker's business.
  ::sigprocmask(SIG_BLOCK, &all, nullptr);
  sigset_t child;
  ::sigemptyset(&child);
  ::sigaddset(&child, SIGCHLD);
  child_signal_ = unique_fd{::signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK)};
  poller_ = unique_fd{::epoll_create1(EPOLL_CLOEXEC)};
  watch(control_.get(), control_number);
  watch(child_signal_.get(), signal_number);
}

void guardian::watch(int fd, std::uint64_t number) const {
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.u64 = number;
  ::epoll_ctl(poller_.get(), EPOLL_CTL_ADD, fd, &event);
}

void guardian::run() {
  std::array<epoll_event, 64> events{};
  while (!is_over_) {
    const int count = ::epoll_wait(poller_.get(), events.data(), events.size(), milliseconds_to_next_look());
    bool has_reaped = false;
    for (int i = 0; i < count; ++i) {
      const std::uint64_t number = events[static_cast<std::size_t>(i)].data.u64;
      if (number == control_number) {
        accept_slots();
      } else if (number == signal_number) {
        has_reaped = true;
      } else {
        read_slot(number);
      }
    }
    if (has_reaped) reap();
    end_what_is_left();
  }
  end_children(farewell_patience_ms);
}

/// SIGCHLD announces the end of an awaited process, so the backoff delays only noticing that one has become a daemon.
int guardian::milliseconds_to_next_look() const {
  if (ending_.empty()) return -1;
  const auto now = clock::now();
  auto interval = poll_interval_max;
  for (const auto& [id, one] : ending_) {
    const auto& wait = one->wait;
    const auto age = wait && !wait->idle_since ? now - wait->began_at : clock::duration::zero();
    interval = std::min(interval, std::chrono::duration_cast<std::chrono::milliseconds>(age / poll_backoff_divisor));
  }
  return static_cast<int>(std::max(interval, poll_interval_min).count());
}

void guardian::accept_slots() {
  char letter = 0;
  std::vector<unique_fd> files;
  const ssize_t count = receive_some(control_.get(), &letter, 1, files);
  if (count == 0) is_over_ = true;
  for (unique_fd& file : files) {
    const slot_id id = ++last_slot_;
    watch(file.get(), id);
    slots_[id].socket = std::move(file);
  }
}

void guardian::read_slot(slot_id id) {
  const auto found = slots_.find(id);
  if (found == slots_.end() || !found->second.socket.is_open()) return;
  slot& from = found->second;
  std::array<char, read_bytes> buffer;  // NOLINT(cppcoreguidelines-pro-type-member-init): written before it is read
  const ssize_t count = receive_some(from.socket.get(), buffer.data(), buffer.size(), from.files);
  if (count < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (count <= 0) return give_up(id);
  from.incoming.append(buffer.data(), static_cast<std::size_t>(count));
  while (take_order(id, from)) {
  }
}

/// False when there is no whole order yet.
bool guardian::take_order(slot_id id, slot& from) {
  order_header header;
  if (from.incoming.size() < sizeof header) return false;
  std::memcpy(&header, from.incoming.data(), sizeof header);
  if (from.incoming.size() - sizeof header < header.bytes) return false;
  if (header.kind == order_kind::start) {
    start(id, from, header, from.incoming.data() + sizeof header);
  } else if (from.leader != 0) {
    signal_run(id, from, static_cast<int>(header.value));
  }
  from.incoming.erase(0, sizeof header + header.bytes);
  return true;
}

/// Body: program, folder, token, cores, cgroup file, arguments, environment, each ended by a zero byte.
void guardian::start(slot_id id, slot& in, const order_header& header, char* body) {
  const char* const end = body + header.bytes;
  const auto take = [&body] { return std::exchange(body, body + std::strlen(body) + 1); };
  spawn_order order;
  order.program = take();
  order.folder = take();
  in.token = take();
  order.cores = take();
  order.join_file = take();
  std::vector<char*> texts;
  for (std::uint32_t i = 0; i < header.value; ++i) texts.push_back(take());
  texts.push_back(nullptr);
  const std::size_t environment_at = texts.size();
  while (body < end) texts.push_back(take());
  texts.push_back(nullptr);
  order.arguments = texts.data();
  order.environment = texts.data() + environment_at;
  order.files_limit = original_file_limit();

  int code = EMFILE;  // what did not arrive did not find room here
  pid_t pid = 0;
  if (in.files.size() == order.files.size()) {
    for (std::size_t i = 0; i < in.files.size(); ++i) order.files[i] = in.files[i].get();
    code = spawn(order, pid);
  }
  if (code != 0) {
    in.files.clear();
    const guardian_answer answer{answer_kind::refused, code, 0};
    send_all(in.socket.get(), {reinterpret_cast<const char*>(&answer), sizeof answer});
    return;
  }
  // Its number is free for it, so an older run's group of that number is empty.
  for (auto& [other_id, other] : ending_) other->owns_group = other->owns_group && other->leader != pid;
  adopted_.erase(pid);
  leaders_[pid] = id;
  in.run = ++last_run_;
  in.leader = pid;
  in.has_ended = false;
  in.holds_resources = header.holds_resources != 0;
  in.wait.reset();
  if (header.awaits_background != 0) in.wait = background_wait{.includes_daemons = header.awaits_daemons != 0};
  in.has_killed_background = false;
  in.peak_memory_bytes = 0;
  in.cpu_ms = 0;
  in.owns_group = true;
}

/// The worker closed the stream: nobody waits for the run any more.
void guardian::give_up(slot_id id) {
  slot& one = slots_.at(id);
  one.socket.reset();
  stop_waiting(one);
  if (one.leader == 0) {
    slots_.erase(id);
  } else if (!one.has_ended) {
    ::kill(-one.leader, SIGKILL);
    expect_end(id, one);
  }
}

void guardian::expect_end(slot_id id, slot& of) {
  if (ending_.emplace(id, &of).second) of.give_up_at = end_of_patience(of.holds_resources);
}

void guardian::signal_run(slot_id id, slot& of, int number) {
  if (!of.has_ended) {
    ::kill(-of.leader, number);
  } else if (of.wait) {
    if (of.status == 0) of.status = number;  // the run has not succeeded after all
    // A group's number is safe to use only while it has a member that this process has not reaped.
    std::set<pid_t> groups;
    for (const pid_t pid : update_adopted()) {
      if (adopted_.at(pid) == of.run) groups.insert(::getpgid(pid));
    }
    for (const pid_t group : groups) {
      if (group > 1 && group != ::getpgrp()) ::kill(-group, number);
    }
  }
  if (number != SIGKILL) return;
  stop_waiting(of);
  expect_end(id, of);
}

void guardian::stop_waiting(slot& of) {
  if (!of.wait) return;
  of.wait.reset();
  of.give_up_at = end_of_patience(of.holds_resources);
}

void guardian::reap() {
  signalfd_siginfo ignored{};
  while (::read(child_signal_.get(), &ignored, sizeof ignored) == sizeof ignored) {
  }
  while (true) {
    siginfo_t dead{};
    if (::waitid(P_ALL, 0, &dead, WEXITED | WNOHANG | WNOWAIT) != 0 || dead.si_pid == 0) return;
    const pid_t pid = dead.si_pid;
    const auto found = leaders_.find(pid);
    // The leader is a zombie still, so its number cannot have become another group's.
    if (found != leaders_.end() && !slots_.at(found->second).wait) ::kill(-pid, SIGKILL);
    int status = 0;
    rusage usage{};
    ::wait4(pid, &status, 0, &usage);
    adopted_.erase(pid);
    if (found == leaders_.end()) continue;
    slot& of = slots_.at(found->second);
    of.has_ended = true;
    of.has_killed_background = !of.wait && ::kill(-pid, 0) == 0;
    of.status = status;
    if (of.wait) {
      of.wait->began_at = clock::now();
      of.wait->has_leader_failed = status != 0;
    }
    of.peak_memory_bytes = static_cast<std::uint64_t>(usage.ru_maxrss) << 10U;
    of.cpu_ms = ((usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * 1'000) +
                ((usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1'000);
    expect_end(found->second, of);
    leaders_.erase(found);
  }
}

/// The run that a process without its own parent is of. Later it may change its group and its environment.
guardian::run_id guardian::owner_of(pid_t pid) const {
  const pid_t group = ::getpgid(pid);
  if (const auto leader = leaders_.find(group); leader != leaders_.end()) return slots_.at(leader->second).run;
  for (const auto& [id, one] : ending_) {
    if (one->owns_group && one->leader == group) return one->run;
  }
  const std::string variables = environment_of(pid);
  for (const auto& [id, one] : slots_) {
    if (one.leader != 0 && has_variable(variables, one.token)) return one.run;
  }
  return 0;
}

/// Lists the children that are no leaders, and records their runs in `adopted_`.
std::vector<pid_t> guardian::update_adopted() {
  std::vector<pid_t> adopted = children_of_this_thread();
  std::erase_if(adopted, [this](pid_t pid) { return leaders_.contains(pid); });
  for (const pid_t pid : adopted) {
    if (run_id& owner = adopted_[pid]; owner == 0) owner = owner_of(pid);
  }
  return adopted;
}

/// Processes further down are adopted, and seen here, when their parents end.
void guardian::wait_for_background(slot& of, const std::vector<pid_t>& adopted) {
  if (!of.wait) return;
  background_wait& wait = *of.wait;
  const auto now = clock::now();
  if (wait.has_leader_failed && now >= wait.began_at + wait_after_failure) return stop_waiting(of);
  std::vector<pid_t> awaited = adopted;
  std::erase_if(awaited, [&](pid_t pid) { return adopted_.at(pid) != of.run; });
  // A process shows no environment during an exec or an exit, so one without a known run may belong to this run.
  const bool has_unknown = std::ranges::any_of(adopted, [this](pid_t pid) { return adopted_.at(pid) == 0; });
  if (awaited.empty() && !has_unknown) return stop_waiting(of);
  if (!wait.includes_daemons) std::erase_if(awaited, is_daemon);
  if (awaited.empty()) {
    if (!wait.idle_since) wait.idle_since = now;
    if (now >= *wait.idle_since + daemon_confirmation_time) stop_waiting(of);
    return;
  }
  wait.idle_since.reset();
  if (wait.is_reported || now < wait.began_at + wait_report_delay || of.status != 0) return;
  wait.is_reported = true;
  awaited.resize(std::min(awaited.size(), reported_waits_max));
  for (const pid_t pid : awaited) {
    const guardian_answer answer{answer_kind::waiting, pid};
    send_all(of.socket.get(), {reinterpret_cast<const char*>(&answer), sizeof answer});
  }
}

/// Ends what the runs whose leader has ended left behind, and tells of each that left nothing.
void guardian::end_what_is_left() {
  if (ending_.empty()) return;
  std::unordered_map<run_id, pid_t> left;
  const std::vector<pid_t> adopted = update_adopted();
  for (const auto& [id, one] : ending_) {
    if (!one->has_ended) left.emplace(one->run, one->leader);
    wait_for_background(*one, adopted);
  }
  for (const pid_t pid : adopted) {
    const run_id owner = adopted_.at(pid);
    const auto ended = std::find_if(ending_.begin(), ending_.end(),
                                    [&](const auto& one) { return one.second->run == owner && !one.second->wait; });
    if (ended == ending_.end()) continue;
    ::kill(pid, SIGKILL);
    ended->second->has_killed_background = true;
    left.emplace(owner, pid);
  }
  const auto now = clock::now();
  for (auto one = ending_.begin(); one != ending_.end();) {
    const auto found = left.find(one->second->run);
    if (one->second->wait || (found != left.end() && now < one->second->give_up_at)) {
      ++one;
      continue;
    }
    const slot_id id = one->first;
    const bool is_given_up = finish(*one->second, found == left.end() ? 0 : found->second);
    one = ending_.erase(one);
    if (is_given_up) slots_.erase(id);
  }
}

/// True if the slot is not used any more.
bool guardian::finish(slot& of, pid_t left) {
  if (!of.has_ended) {
    // Nobody may end it. It is one of those now that have no run.
    of.status = SIGKILL;
    leaders_.erase(of.leader);
    adopted_[of.leader] = of.run;
  }
  of.leader = 0;
  of.files.clear();
  if (!of.socket.is_open()) return true;
  const guardian_answer answer{answer_kind::ended,   of.status, left,
                               of.peak_memory_bytes, of.cpu_ms, of.has_killed_background ? 1U : 0U};
  send_all(of.socket.get(), {reinterpret_cast<const char*>(&answer), sizeof answer});
  return false;
}

}  // namespace hive::executor
