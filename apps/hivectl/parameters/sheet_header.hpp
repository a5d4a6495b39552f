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
  bool has_row_names = false;  // the first column has values but no name, as R and pandas write it
  bool is_confirmed = false;   // it names a declared column
};

/// Finds a sheet's separator and the row that names its columns. `parameter` must outlive the result.
result<sheet_header> find_sheet_header(const sheet_source& source, const v1::PlanParameter& parameter);

}  // namespace hive::hivectl
