#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "apps/hivectl/parameters/csv_rows.hpp"
#include "hive/v1/plan.pb.h"

namespace hive::hivectl {

struct sheet_column {
  std::string name;  // of its field in the records; empty if the header has none
  const v1::ParameterColumn* declared = nullptr;
};

struct sheet_header {
  char separator = ',';
  csv_row row;
  std::vector<sheet_column> columns;  // up to the last one with a name
  std::vector<std::string> warnings;
};

/// Finds a sheet's separator and the row that names its columns. `parameter` must outlive the result.
result<sheet_header> find_sheet_header(std::string_view text, const v1::PlanParameter& parameter);

}  // namespace hive::hivectl
