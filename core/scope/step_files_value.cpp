#include "core/scope/step_files_value.hpp"

namespace hive::core {

result<expr::value> files_of_step(const table_reader&, task_id, const v1::TaskStatus&, expr::budget&) {
  return expr::value{};
}

}  // namespace hive::core
