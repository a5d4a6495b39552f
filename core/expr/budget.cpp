#include "core/expr/budget.hpp"

#include <string>

namespace hive::expr {

error out_of_work(const budget& cost) {
  return {errc::resource_exhausted,
          "this takes more than the " + std::to_string(cost.work_done + cost.work_left) + " units of work allowed",
          {}};
}

error out_of_room() { return {errc::resource_exhausted, "the values in use are larger than 4 MiB", {}}; }

error result_too_large() { return {errc::resource_exhausted, "the result is larger than 1 MiB", {}}; }

}  // namespace hive::expr
