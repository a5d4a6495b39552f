#pragma once

#include <array>
#include <cstddef>

#include "hive/v1/command.pb.h"

namespace hive {

/// Gives commands the random bytes from which the rules make the seeds of step keys. The rules draw none themselves,
/// because all members must write the same rows. One system call serves some hundred commands. Not thread-safe.
class seed_source {
 public:
  /// Does nothing to a command that cannot create a task.
  void stamp(v1::Command& command);

 private:
  static constexpr std::size_t seed_bytes = 12;

  void refill();

  std::array<char, 256 * seed_bytes> random_{};
  std::size_t used_ = random_.size();
};

}  // namespace hive
