#include "apps/hivectl/results/output_folder.hpp"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>
#include <vector>

#include "apps/hivectl/results/output_record.hpp"
#include "base/file_tree.hpp"
#include "base/utf8.hpp"

namespace hive::hivectl {
namespace {

constexpr const char* notice_name = "HIVE-OUT-OF-DATE.txt";

bool is_at_or_below(const std::string& path, const std::string& top) { return (path + "/").starts_with(top + "/"); }

std::string output_name_fault(const std::string& name, const declared_outputs& outputs) {
  if (is_at_or_below(name, output_state_folder) || is_at_or_below(name, notice_name)) return "is reserved";
  for (const v1::Label& other : outputs) {
    if (name.starts_with(other.key() + "/")) return "is inside the output '" + other.key() + "'";
  }
  return path_fault(name);
}

/// An earlier result that still exists, and belongs to none of the outputs in `names`. Empty if there is none.
result<std::string> find_other_result(const confined_folder& folder, const output_record& earlier,
                                      const std::vector<std::string>& names) {
  for (const auto& written : earlier.paths) {
    const std::string& path = written.first;
    if (std::ranges::any_of(names, [&](const std::string& name) { return is_at_or_below(path, name); })) continue;
    const auto state = folder.inspect(path);
    if (!state) return state.failure();
    if (state->what != path_state::kind::absent) return as_utf8((folder.root() / path).string());
  }
  return std::string{};
}

}  // namespace

result<void> check_output_names(const declared_outputs& outputs) {
  if (outputs.empty()) {
    return error{
        errc::invalid_argument,
        "the plan has no outputs; declare them at its top level, as in outputs: {NAME: steps.STEP.files.OUTPUT}",
        "--output-dir"};
  }
  for (const v1::Label& output : outputs) {
    const std::string fault = output_name_fault(output.key(), outputs);
    if (fault.empty()) continue;
    return error{errc::invalid_argument, "the name of the output '" + output.key() + "' " + fault + "; rename it",
                 "--output-dir"};
  }
  return {};
}

result<output_folder> output_folder::open(const std::string& path) {
  auto folder = confined_folder::open(path);
  if (!folder) return folder.failure();
  auto lock = folder->open_file(std::string{output_state_folder} + "/lock", O_RDWR | O_CREAT);
  if (!lock) return lock.failure();
  // Any other failure means that the file system has no locks.
  if (::flock(lock->get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return error{errc::failed_precondition,
                 "another hivectl is using " + as_utf8(path) + "; wait for it, or use another folder", "--output-dir"};
  }
  return output_folder{std::move(*folder), std::move(*lock)};
}

result<void> output_folder::check(const std::string& plan_name, const declared_outputs& outputs) const {
  if (auto checked = check_output_names(outputs); !checked) return checked;
  const auto earlier = read_output_record(folder_);
  if (!earlier) return earlier.failure();
  if (earlier->plan_name == plan_name) return {};
  std::vector<std::string> names;
  for (const v1::Label& output : outputs) names.push_back(output.key());
  const auto other = find_other_result(folder_, *earlier, names);
  if (!other) return other.failure();
  if (other->empty()) return {};
  return error{errc::failed_precondition,
               *other + " is an output of another plan, '" + as_utf8(earlier->plan_name) +
                   "'; remove that plan's outputs, or use another folder",
               "--output-dir"};
}

result<void> output_folder::check_partial(const v1::TaskResult& outputs) const {
  const auto earlier = read_output_record(folder_);
  if (!earlier) return earlier.failure();
  std::vector<std::string> names;
  for (const v1::NamedFile& output : outputs.files()) names.push_back(output.name());
  const auto other = find_other_result(folder_, *earlier, names);
  if (!other) return other.failure();
  if (other->empty()) return {};
  return error{errc::failed_precondition,
               "the plan ran only some of its steps, and did not produce " + *other +
                   "; no result was changed; use another folder, or run the whole plan",
               "--output-dir"};
}

result<void> output_folder::announce(const v1::Plan& plan) const {
  if (auto checked = check(plan.spec().name(), plan.spec().outputs()); !checked) return checked;
  const std::string id = to_string(plan_id{plan.id()});
  const std::string text = "The outputs in this folder are missing or out of date.\nThe plan " + id +
                           " has not completed, or its outputs were not all written.\n"
                           "Once it has completed, run this here: hivectl plan outputs " +
                           id + " --output-dir .\nIf it has failed, retry it first, or rerun it with --output-dir.\n";
  const auto file = folder_.open_file(notice_name, O_WRONLY | O_CREAT | O_TRUNC);
  if (!file) return file.failure();
  return write_all(file->get(), text) ? result<void>{} : folder_.failure("write", notice_name);
}

result<update_counts> output_folder::write(const client& connection, const v1::Plan& plan,
                                           const v1::TaskResult& outputs) const {
  auto counts = update_folder(folder_, file_client{connection}, plan.spec(), outputs);
  if (!counts || plan.status().state() != v1::PLAN_STATE_COMPLETED) return counts;
  if (const auto removed = folder_.remove(notice_name); !removed) return removed.failure();
  return counts;
}

}  // namespace hive::hivectl
