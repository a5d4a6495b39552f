#include "plan_files/steps/file_fields.hpp"

namespace hive::plan_files {

void read_file_fields(const map_reader&, v1::PlanStepSpec&) {}

}  // namespace hive::plan_files
