#include "core/validation/file_fields.hpp"

namespace hive::core {

result<void> normalize_file_fields(v1::TaskSpec&, const field_path&) { return {}; }
result<void> check_step_files(const v1::PlanStepSpec&) { return {}; }
std::string output_fault(const std::vector<std::string>&, const std::vector<std::string>*) { return {}; }

}  // namespace hive::core
