// The part of command_generator that is about the workers' journal levels and versions.
#include <array>

#include "tests/core/model/command_generator.hpp"

namespace hive::test {
namespace {

const char* some_version(random_source& random) {
  constexpr std::array versions{"", "", "v1", "v1", "v1", "v2"};
  return versions.at(random.below(versions.size()));
}

}  // namespace

void command_generator::describe_code(v1::WorkerSpec& spec) {
  if (!has_versions_) return;
  spec.set_version(some_version(random_));
  if (random_.is_one_in(4)) return;
  spec.set_journal_level(23);
  if (random_.is_one_in(3)) spec.add_workflows()->set_type("a");
}

void command_generator::fill_version_command(v1::Command& command) {
  const char* const version = random_.is_one_in(20) ? "a/b" : some_version(random_);
  switch (random_.below(4)) {
    case 0:
      command.mutable_drain_version()->set_version(version);
      return command.mutable_drain_version()->set_undrain(!random_.is_one_in(3));
    case 1:
      command.mutable_move_task()->set_task_id(some_task());
      return command.mutable_move_task()->set_to_version(version);
    default:
      return fill_worker_command(command);
  }
}

}  // namespace hive::test
