#include "core/expr/budget.hpp"

#include <string>

#include "base/wording.hpp"

namespace hive::expr {

error out_of_work(const budget& cost) {
  return {errc::resource_exhausted,
          reworded(
              "the expression exceeds the limit of " + std::to_string(cost.work_done + cost.work_left) +
                  " units of work; simplify it or use less data",
              "this takes more than the " + std::to_string(cost.work_done + cost.work_left) + " units of work allowed"),
          {}};
}

error out_of_room() {
  return {errc::resource_exhausted,
          reworded("the expression needs more than 4 MiB of memory; use less data",
                   "the values in use are larger than 4 MiB"),
          {}};
}

error result_too_large() { return {errc::resource_exhausted, "the result is larger than 1 MiB", {}}; }

}  // namespace hive::expr
