#include "actors/entries/seed_source.hpp"

#include <sys/random.h>

#include <cstdint>
#include <cstring>

#include "base/random.hpp"
#include "core/records/cluster_id.hpp"

namespace hive {
namespace {

bool needs_seed(const v1::Command& command) {
  switch (command.body_case()) {
    case v1::Command::kCreateTask:
    case v1::Command::kRerunTask:
    case v1::Command::kCreatePlan:
    case v1::Command::kAppendSteps:
    case v1::Command::kCommitPlan:
    case v1::Command::kSetSchedule:
    case v1::Command::kRaiseRules:
    // Schedules and tasks from before release 1.2.0 have no seed to pass on.
    case v1::Command::kFireSchedule:
    case v1::Command::kTick:
      return true;
    case v1::Command::kReport:
      return command.report().record().has_call() || command.report().record().deliver().has_start();
    case v1::Command::kSignalTask:
      return command.signal_task().has_start();
    case v1::Command::kUpdateTaskStatus:
      return command.update_task_status().force();
    default:
      return false;
  }
}

}  // namespace

void seed_source::refill() {
  used_ = 0;
  if (::getrandom(random_.data(), random_.size(), 0) == static_cast<ssize_t>(random_.size())) return;
  // A signal has cut the call short, or a sandbox forbids it.
  for (std::size_t at = 0; at < random_.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t word = system_random();
    std::memcpy(&random_.at(at), &word, sizeof word);
  }
}

void seed_source::stamp(v1::Command& command) {
  if (!needs_seed(command)) return;
  if (used_ == random_.size()) refill();
  std::uint64_t high = 0;
  std::uint32_t low = 0;
  std::memcpy(&high, &random_[used_], sizeof high);
  std::memcpy(&low, &random_[used_ + sizeof high], sizeof low);
  used_ += seed_bytes;
  command.set_seed_high(high);
  command.set_seed_low(low);
}

}  // namespace hive
