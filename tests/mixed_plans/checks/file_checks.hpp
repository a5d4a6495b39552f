#pragma once

#include <set>
#include <string>

#include "tests/mixed_plans/simulation/world.hpp"

namespace hive::test::mixed {

/// Proves that files live as long as something names them. It reads the stored values as a client would, and does not
/// rely on the rules' own record of who holds what. Throws check_failure.
class file_checks {
 public:
  /// From now on, no command may remove a file that a stored value names, or assign a task that cannot read its files.
  explicit file_checks(world& on);

  /// Every declared input and output, and every stored file that a value names, can be read from the store.
  void check_readable() const;

 private:
  void check_removals();
  void check_assignment(const v1::TaskAssignment& assignment) const;

  world& on_;
  std::set<std::string> trees_;  // after the last command
};

}  // namespace hive::test::mixed
