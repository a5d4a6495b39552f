#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.hpp"
#include "hive/v1/plan.pb.h"
#include "plan_files/yaml/yaml_json.hpp"

namespace hive::hivectl {

/// The form in which names are compared: "Sample ID" and "sample_id" name the same column.
std::string loose_column_name(std::string_view name);

/// Finds a declared column by any spelling of its name. The parameter must outlive this object.
class column_finder {
 public:
  explicit column_finder(const v1::PlanParameter& parameter);

  /// Null if there is no such column. The exact spelling wins.
  [[nodiscard]] const v1::ParameterColumn* find(const std::string& name) const;

 private:
  std::map<std::string, const v1::ParameterColumn*> by_name_;
};

/// Gives the records' fields the names of the declared columns, as for a sheet. Fails if a record has a column twice.
/// Returns a warning for each optional column that may be misspelled.
result<std::vector<std::string>> match_record_columns(const v1::PlanParameter& parameter, plan_files::json& records);

}  // namespace hive::hivectl
