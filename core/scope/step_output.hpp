#pragma once

#include <string>
#include <string_view>

#include "base/result.hpp"
#include "core/expr/budget.hpp"
#include "core/expr/value.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/task.pb.h"

namespace hive::core {

/// The content type of the null that a sub-plan without `result` gives if its outputs cannot be handed on.
inline constexpr const char* omitted_result_type = "application/vnd.hive.omitted+json";

/// What a task of type `type` has left, as expressions see it. `field` is one of
///   output     a process's standard output without the newline at its end; else the result as text
///   json       that text parsed
///   exit_code  of a process; 128 + n if signal n has ended it. Else null
/// invalid_argument, to stand behind the field's name, if it cannot be had: it was cut, is no text, or no JSON.
result<expr::value> read_output(const v1::TaskResult& left, std::string_view type, std::string_view field,
                                expr::budget& cost);

/// All three, read once; null where one cannot be had.
struct step_output {
  expr::value output;
  expr::value json;
  expr::value exit_code;
  /// Why there is no `output`, to stand behind that word.
  std::string failure;
  bool is_binary = false;   // the failure is that it is not UTF-8, so it is not JSON either
  bool is_decoded = false;  // it was stored as base64
};
step_output read_all_output(const v1::TaskResult& left, std::string_view type, expr::budget& cost);

}  // namespace hive::core
