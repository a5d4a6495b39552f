#include "core/plan_validation/expression_names.hpp"

#include <map>

#include "core/plan_validation/plan_parameters.hpp"

namespace hive::core {
namespace {

expr::value type_of_parameter(const v1::PlanParameter& parameter) {
  switch (type_of(parameter)) {
    case v1::PlanParameter::TYPE_STRING:
      return "";
    case v1::PlanParameter::TYPE_INTEGER:
      return 0;
    case v1::PlanParameter::TYPE_BOOLEAN:
      return true;
    case v1::PlanParameter::TYPE_LIST:
      return expr::list{};
    case v1::PlanParameter::TYPE_OBJECT:
      return expr::map{};
    default:  // with limits alone it may be an integer or a double
      return stated_type(parameter) == v1::PlanParameter::TYPE_NUMBER ? expr::value{0.0} : expr::value{};
  }
}

}  // namespace

expr::type_lookup types_of_names(const v1::PlanDocument& head) {
  // A field has the same type wherever it stands.
  static const std::map<std::string, expr::value> fields{{"id", ""},
                                                         {"name", ""},
                                                         {"state", ""},
                                                         {"reason", ""},
                                                         {"output", ""},
                                                         {"attempt", 0},
                                                         {"exit_code", 0},
                                                         {"count", 0},
                                                         {"round", 0},
                                                         {"item_index", 0},
                                                         {"item_name", ""},
                                                         {"failed_count", 0},
                                                         {"started_ms", 0},
                                                         {"now_ms", 0},
                                                         {"items", expr::list{}},
                                                         {"results", expr::list{}},
                                                         {"failed_items", expr::list{}},
                                                         {"failed_steps", expr::list{}}};
  std::map<std::string, expr::value> parameters;
  for (const auto& parameter : head.parameters()) parameters[parameter.name()] = type_of_parameter(parameter);
  return [parameters = std::move(parameters)](const std::vector<std::string>& path) {
    const std::string& root = path.front();
    const std::size_t step_parts = path.size() > 2 && path[2] == "item" ? 4 : 3;
    const std::size_t parts = root == "steps"                                        ? step_parts
                              : root == "params" || root == "plan" || root == "last" ? 2
                                                                                     : 1;
    const auto& known = root == "params" ? parameters : fields;
    const auto found = known.find(path.back());
    return path.size() == parts && found != known.end() ? found->second : expr::value{};
  };
}

}  // namespace hive::core
