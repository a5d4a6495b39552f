#include "apps/hivectl/scale/scaler.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <utility>

#include "base/duration.hpp"
#include "base/hex_text.hpp"
#include "base/random.hpp"
#include "base/text.hpp"

namespace hive::hivectl {
namespace {

constexpr std::uint32_t pause_doublings_max = 5;
/// A worker that stood idle beside waiting tasks at so many checks is not the kind that was described.
constexpr std::uint32_t idle_checks_max = 3;
constexpr std::string_view name_variable = "HIVE_WORKER_NAME=";

bool is_present(const v1::Worker& worker) {
  return worker.state() == v1::WORKER_STATE_ACTIVE || worker.state() == v1::WORKER_STATE_DRAINING;
}

/// Returns 0 or errno. The command gets a session of its own, so that Ctrl-C does not reach local workers.
int spawn_command(std::vector<std::string> command, const std::string& worker_name, pid_t& pid) {
  std::vector<char*> arguments;
  arguments.reserve(command.size() + 1);
  for (std::string& word : command) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  std::string name = std::string{name_variable} + worker_name;
  std::vector<char*> variables{name.data()};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    if (!std::string_view{*entry}.starts_with(name_variable)) variables.push_back(*entry);
  }
  variables.push_back(nullptr);
  sigset_t none;
  sigset_t all;
  ::sigemptyset(&none);
  ::sigfillset(&all);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setsigmask(&attributes, &none);
  ::posix_spawnattr_setsigdefault(&attributes, &all);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  ::posix_spawn_file_actions_addopen(&actions, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  ::posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
  const int code = ::posix_spawnp(&pid, arguments.front(), &actions, &attributes, arguments.data(), variables.data());
  ::posix_spawn_file_actions_destroy(&actions);
  ::posix_spawnattr_destroy(&attributes);
  return code;
}

}  // namespace

std::string describe_unmatched(const v1::UnmatchedTasks& group) {
  return plural(group.count(), "task") + " of type " + group.type() +
         (group.version().empty() ? "" : " pinned to version " + group.version()) +
         (group.resources().empty() ? "" : " (" + group.resources() + ")") + ", such as " +
         to_string(task_id{group.task_id()});
}

scaler::scaler(client& connection, scale_settings settings, std::function<void(const std::string&)> tell)
    : connection_(connection), settings_(std::move(settings)), tell_(std::move(tell)) {}

/// The workers of an earlier run count towards the maximum, and so do those that register after their timeout.
result<void> scaler::adopt_workers() {
  v1::ListWorkersRequest request;
  request.set_after_id(last_worker_id_);
  do {
    const auto page = connection_.list_workers(request);
    if (!page) return page.failure();
    for (const v1::Worker& worker : page->workers()) {
      last_worker_id_ = worker.id();
      if (is_present(worker) && worker.spec().name().starts_with(settings_.name + "."))
        launches_.try_emplace(worker.spec().name());
    }
    request.set_after_id(page->next_after_id());
  } while (request.after_id() != 0);
  return {};
}

std::string scaler::find_start_failure(launch& one) const {
  int status = 0;
  if (one.pid != 0 && ::waitpid(one.pid, &status, WNOHANG) == one.pid) one.pid = 0;
  if (WIFSIGNALED(status)) return "the command was killed by signal " + std::to_string(WTERMSIG(status));
  if (status != 0) return "the command exited with " + std::to_string(WEXITSTATUS(status));
  if (clock::now() - one.since < settings_.start_timeout) return {};
  return "it did not register within " + format_duration_ms(settings_.start_timeout.count());
}

result<bool> scaler::follow(const std::string& name, launch& one) {
  const auto worker = connection_.get_worker(name);
  if (!worker && worker.failure().code != errc::not_found) return worker.failure();
  if (!worker && !one.is_registered) {
    const std::string failure = find_start_failure(one);
    if (!failure.empty()) note_failure(name + " failed: " + failure);
    return failure.empty();
  }
  if (!std::exchange(one.is_registered, true)) tell_(name + " has registered");
  if (worker && is_present(*worker)) {
    const auto is_used = [](const v1::ResourceLoad& load) { return load.used() != "0"; };
    const bool is_busy = worker->slots_used() != 0 || std::ranges::any_of(worker->resource_loads(), is_used);
    one.is_idle = !is_busy && one.since != clock::time_point{};
    if (!is_busy && were_tasks_waiting_) {
      ++one.idle_checks;
    } else if (!std::exchange(one.has_worked, true) && clock::now() >= paused_until_) {
      failures_ = std::min(failures_, settings_.failures_max - 1);  // no more probes; it may still crash
    }
    return true;
  }
  if (worker && worker->state() == v1::WORKER_STATE_LOST) {
    note_failure(name + " was lost");
  } else if (!one.has_worked && one.idle_checks >= idle_checks_max) {
    note_failure(name + " has left without taking the waiting tasks: do the options of scale describe it?");
  } else {
    failures_ = 0;
    tell_(name + " has left");
  }
  return false;
}

void scaler::note_failure(const std::string& text) {
  tell_(text);
  if (clock::now() < paused_until_ || ++failures_ < settings_.failures_max) return;
  const milliseconds pause =
      settings_.pause * (1U << std::min(failures_ - settings_.failures_max, pause_doublings_max));
  paused_until_ = clock::now() + pause;
  tell_("pausing for " + format_duration_ms(pause.count()) + " after " + std::to_string(failures_) +
        (failures_ == 1 ? " failure" : " failures"));
}

void scaler::start_worker() {
  const std::string name = settings_.name + "." + to_hex(system_random(), 16);
  launch one;
  one.since = clock::now();
  if (const int code = spawn_command(settings_.command, name, one.pid); code != 0)
    return note_failure("cannot run '" + settings_.command.front() + "': " + std::strerror(code));
  tell_("starting " + name);
  launches_.emplace(name, one);
}

/// Tasks may wait only because the description lacks a pool or a label that the workers have.
void scaler::tell_unmatched(const v1::GetDemandResponse& demand) {
  const auto& kind = settings_.kind;
  const auto is_served = [&kind](const v1::UnmatchedTasks& group) {
    const auto has = [](const auto& names, const std::string& one) {
      return names.empty() || std::ranges::find(names, one) != names.end();
    };
    return has(kind.task_types(), group.type()) &&
           has(kind.queues(), group.queue().empty() ? "default" : group.queue());
  };
  const auto first = std::ranges::find_if(demand.unmatched(), is_served);
  const bool has_any = first != demand.unmatched().end();
  if (!std::exchange(has_told_unmatched_, has_any) && has_any)
    tell_("starting no worker for " + describe_unmatched(*first) + ": it is held up, or does not fit the description");
}

result<bool> scaler::step() {
  if (const auto adopted = adopt_workers(); !adopted) return adopted.failure();
  std::erase_if(unreaped_, [](pid_t pid) { return ::waitpid(pid, nullptr, WNOHANG) != 0; });
  for (auto one = launches_.begin(); one != launches_.end();) {
    const auto is_alive = follow(one->first, one->second);
    if (!is_alive) return is_alive.failure();
    if (!*is_alive && one->second.pid != 0) unreaped_.push_back(one->second.pid);
    one = *is_alive ? std::next(one) : launches_.erase(one);
  }
  // Asked last: a worker that registers in between counts twice for a moment, which starts too few and not too many.
  settings_.kind.set_with_unmatched(launches_.empty());
  const auto demand = connection_.get_demand(settings_.kind);
  if (!demand) return demand.failure();
  were_tasks_waiting_ = demand->startable() != 0;
  const auto starting = std::ranges::count_if(launches_, [](const auto& one) { return !one.second.is_registered; });
  // The node leaves out workers that are smaller than described, but more of those would only stand idle too.
  const std::int64_t idle = std::ranges::count_if(launches_, [this](const auto& one) {
    return one.second.is_idle && !(were_tasks_waiting_ && one.second.has_worked);
  });
  std::int64_t missing =
      std::int64_t{demand->workers()} - std::max<std::int64_t>(demand->workers_registered(), idle) - starting;
  if (failures_ >= settings_.failures_max) missing = std::min<std::int64_t>(missing, 1 - starting);  // one probe
  for (; missing > 0 && launches_.size() < settings_.workers_max && clock::now() >= paused_until_; --missing)
    start_worker();
  const bool is_idle =
      launches_.empty() && demand->startable() + demand->due_soon() == 0 && demand->waits_ending_soon() == 0;
  if (is_idle) tell_unmatched(*demand);
  return is_idle;
}

}  // namespace hive::hivectl
