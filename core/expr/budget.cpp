#include "core/expr/budget.hpp"

#include <string>

namespace hive::expr {

error out_of_work(const budget& cost) {
  return {errc::resource_exhausted,
          "the expression exceeds the limit of " + std::to_string(cost.work_done + cost.work_left) +
              " units of work; simplify it or use less data",
          {}};
}

error out_of_room(const budget& cost) {
  const std::string room = std::to_string(budget::live_bytes_max * cost.bytes_factor >> 20U) + " MiB";
  return {errc::resource_exhausted, "the expression needs more than " + room + " of memory; use less data", {}};
}

error result_too_large(const budget& cost) {
  return {errc::resource_exhausted,
          "the result is larger than " + std::to_string(budget::result_bytes_max * cost.bytes_factor >> 20U) + " MiB",
          {}};
}

}  // namespace hive::expr
