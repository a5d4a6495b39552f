#include "core/files/file_rules.hpp"

#include "core/cache/cache_key.hpp"
#include "core/cache/step_cache.hpp"
#include "core/files/file_uses.hpp"
#include "core/files/step_files.hpp"

namespace hive::core {

file_owner task_owner(task_id) { return {}; }
file_owner named_owner(owner_kind, std::string_view) { return {}; }
void hold_tree(context&, const file_owner&, std::string_view) {}
void hold_spec_files(context&, const file_owner&, const v1::TaskSpec&) {}
void hold_plan_files(context&, const file_owner&, const v1::CreatePlan&) {}
void hold_files_named_in(context&, const file_owner&, std::string_view) {}
void hold_schedule_files(context&, std::string_view, const v1::SetSchedule&) {}
void release_files(context&, const file_owner&) {}
void release_task_files(context&, task_id, const v1::TaskStatus&) {}
void put_result_files(context&, task_id, v1::TaskStatus&, const google::protobuf::RepeatedPtrField<v1::NamedFile>&) {}
v1::Outcome apply_change_files(context&, const v1::ChangeFiles&) { return refuse(errc::internal, "not built yet"); }
void on_file_timer(context&, std::string_view) {}
std::optional<error> check_task_files(const context&, const v1::TaskSpec&, const field_path&) { return std::nullopt; }
std::optional<error> check_reported_files(const context&, const v1::TaskReport&) { return std::nullopt; }
void keep_outputs(context&, task_id, v1::TaskStatus&) {}
result<void> fill_files(const context&, expr::scope&, expr::budget&, v1::TaskSpec&) { return {}; }
result<void> list_files_as_items(context&, plan_id, std::string&) { return {}; }
cache_answer consult_cache(context&, task_id, v1::TaskStatus&, const v1::PlanSpec&, const v1::PlanStep&) {
  return cache_answer::miss;
}
bool consult_cache_for_item(context&, task_id, v1::TaskStatus&, const v1::PlanStep&) { return true; }
v1::CacheStatus cache_key_of(const table_reader&, task_id, const v1::TaskStatus&, const v1::TaskSpec&) { return {}; }

}  // namespace hive::core
