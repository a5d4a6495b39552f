#include "core/schedules/schedule_values.hpp"

#include <span>
#include <utility>

#include "base/argument_limits.hpp"
#include "core/expr/json_template.hpp"
#include "core/expr/scope.hpp"
#include "core/expr/text_template.hpp"

namespace hive::core {
namespace {

class schedule_scope : public expr::scope {
 public:
  explicit schedule_scope(const v1::ScheduledTime& time) : time_(time) {}

  result<found> find(std::span<const std::string> path, expr::budget&) override {
    if (path.size() >= 2 && path[0] == "schedule") {
      if (path[1] == "name") return found{time_.schedule(), 2};
      if (path[1] == "fire_time") return found{time_.fire_time(), 2};
      if (path[1] == "fire_time_ms") return found{time_.fire_unix_ms(), 2};
    }
    return error{errc::not_found, "there is no " + path.front(), {}};
  }

 private:
  const v1::ScheduledTime& time_;
};

error in_field(const error& failure, std::string field) { return {failure.code, failure.message, std::move(field)}; }

}  // namespace

result<void> fill_scheduled_task(v1::TaskSpec& spec, const v1::ScheduledTime& time, expr::budget& cost) {
  schedule_scope scope{time};
  const auto title = expr::text_template::parse(spec.title());
  if (!title) return in_field(title.failure(), "title");
  if (title->has_expressions()) {
    const auto value = title->evaluate(scope, cost);
    if (!value) return in_field(value.failure(), "title");
    spec.set_title(expr::to_text(*value));
  }
  if (spec.content_type().find("json") == std::string::npos) return {};
  auto payload = expr::fill_json_template(spec.payload(), scope, cost);
  if (!payload) return in_field(payload.failure(), "payload");
  spec.set_payload(*std::move(payload));
  return {};
}

result<void> fill_scheduled_plan(v1::CreatePlan& plan, const v1::ScheduledTime& time, expr::budget& cost) {
  v1::PlanDocument& document = *plan.mutable_begin()->mutable_document();
  schedule_scope scope{time};
  if (are_large_arguments(document.arguments().size())) cost.widen();
  auto arguments = expr::fill_json_template(document.arguments(), scope, cost);
  if (!arguments) return in_field(arguments.failure(), "arguments");
  document.set_arguments(*std::move(arguments));
  return {};
}

result<v1::DefinitionCall> fill_scheduled_call(v1::DefinitionCall call, const v1::ScheduledTime& time,
                                               expr::budget& cost) {
  if (call.arguments().empty()) return call;
  schedule_scope scope{time};
  if (are_large_arguments(call.arguments().size())) cost.widen();
  auto arguments = expr::fill_json_template(call.arguments(), scope, cost);
  if (!arguments) return in_field(arguments.failure(), "arguments");
  call.set_arguments(*std::move(arguments));
  return call;
}

}  // namespace hive::core
