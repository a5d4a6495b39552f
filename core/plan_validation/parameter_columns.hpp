#pragma once

#include <string>

#include "base/result.hpp"
#include "core/expr/value.hpp"
#include "hive/v1/plan.pb.h"

/// The columns that a list parameter declares for its records. Errors are invalid_argument, with a field below `path`.
namespace hive::core {

/// Checks the declaration.
result<void> check_columns(const v1::PlanParameter& parameter, const std::string& path);

/// Checks that each record has the declared columns, with their types.
result<void> check_records(const v1::PlanParameter& parameter, const expr::list& records, const std::string& path);

/// Checked records as expressions see them: an absent column is null, and a column of type number holds doubles.
expr::list complete_records(const v1::PlanParameter& parameter, const expr::list& records);

/// Check the field `external` of a parameter or column, and one of its values.
result<void> check_external_kind(v1::Fingerprint kind, bool is_string, const std::string& path);
result<void> check_external_value(v1::Fingerprint kind, const expr::value& value, const std::string& path);

}  // namespace hive::core
