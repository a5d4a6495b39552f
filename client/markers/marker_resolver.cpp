#include "client/markers/marker_resolver.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include "base/json_scanner.hpp"
#include "base/utf8.hpp"
#include "client/markers/marker_values.hpp"

namespace hive {
namespace {

constexpr std::uint32_t needs_per_page_max = 1'000;

/// Turns ",a,b" into "[a,b]".
std::string as_json_list(std::string elements) {
  if (elements.empty()) return "[]";
  elements.front() = '[';
  elements += ']';
  return elements;
}

bool names_secret(std::string_view value) {
  bool has_secret = false;
  bool has_other = false;
  visit_json_parts(
      value, [&](const std::string& key, std::string_view) { (key == "secret" ? has_secret : has_other) = true; });
  return has_secret && !has_other;
}

/// The environment variables of a process's payload that hive-worker fills with a secret.
std::set<std::string> secret_variables(std::string_view payload) {
  std::set<std::string> names;
  visit_json_parts(payload, [&](const std::string& field, std::string_view variables) {
    if (field != "env") return;
    visit_json_parts(variables, [&](const std::string& name, std::string_view value) {
      if (names_secret(value)) names.insert(name);
    });
  });
  return names;
}

/// Only a plan's author may choose which secrets a process gets.
result<void> check_secrets(std::string_view stored, std::string_view resolved) {
  const std::set<std::string> allowed = secret_variables(stored);
  for (const std::string& name : secret_variables(resolved)) {
    if (allowed.contains(name)) continue;
    return error{errc::invalid_argument, "a result or an item cannot name a secret, as it does in env." + name,
                 "payload"};
  }
  return {};
}

/// Fails for a truncated stdout, unless the task also takes a value that says so.
result<void> check_stdout(const v1::TaskResult& left, const std::vector<const marker*>& markers) {
  if (left.content_type() != "application/vnd.hive.process-result+json") return {};
  bool takes_stdout = false;
  for (const marker* one : markers) {
    if (one->path.empty()) return {};
    const std::string key = one->path.front().starts_with('"') ? json_string_value(one->path.front()) : std::string{};
    if (key == "stdout_truncated" || key == "truncated") return {};
    takes_stdout = takes_stdout || key == "stdout" || key == "stdout_base64";
  }
  if (!takes_stdout) return {};
  bool is_truncated = false;
  visit_json_parts(left.payload(), [&](const std::string& key, std::string_view value) {
    if (key == "stdout_truncated") is_truncated = value == "true";
  });
  if (!is_truncated) return {};
  return error{errc::invalid_argument,
               "the output of the step '" + markers.front()->step +
                   "' was truncated because it is longer than output_bytes_max; raise that limit, or pass the data "
                   "as a file",
               "payload"};
}

/// The node stores null in place of a sub-plan's default result that it cannot build.
result<void> check_not_omitted(const v1::TaskResult& left, const std::vector<const marker*>& markers) {
  if (left.content_type() != "application/vnd.hive.omitted+json") return {};
  return error{errc::invalid_argument,
               "the result of the step '" + markers.front()->step +
                   "' is missing: the sub-plan's outputs are too large or not text; give the sub-plan a `result`",
               "payload"};
}

/// A process would get the text {"base64": ...} in place of the bytes.
result<void> check_text_for_process(const v1::TaskResult& left, const std::vector<const marker*>& markers) {
  const bool takes_all = std::ranges::any_of(markers, [](const marker* one) { return one->path.empty(); });
  if (!takes_all || is_utf8(left.payload())) return {};
  return error{errc::invalid_argument,
               "the result of the step '" + markers.front()->step +
                   R"(' is not UTF-8, and a process takes only text; pass the data as a file, or select ["base64"])",
               "payload"};
}

}  // namespace

marker_resolver::progress marker_resolver::start() {
  const std::string& payload = assignment_.spec().payload();
  bytes_ = payload.size();
  std::size_t end = 0;
  for (const std::uint32_t offset : assignment_.marker_offsets()) {
    auto found = offset < end ? std::nullopt : read_marker(payload, offset);
    if (!found) continue;
    end = offset + found->text.size();
    markers_.push_back(*std::move(found));
  }
  values_.resize(markers_.size());
  for (const marker& one : markers_) {
    if (one.stands_for == marker::kind::result) open_[one.step].of_result.push_back(&one);
    if (one.stands_for == marker::kind::values) open_[one.step].of_values.push_back(&one);
    if (one.stands_for != marker::kind::item || assignment_.item_count() == 0) continue;
    if (auto taken = take_value(one, assignment_.item()); !taken) return taken.failure();
  }
  for (const v1::StepInput& input : assignment_.inputs()) {
    if (input.is_truncated()) continue;
    if (auto taken = take_input(input, /*is_complete=*/true); !taken) return taken.failure();
  }
  return request_or_finish();
}

marker_resolver::progress marker_resolver::take_page(const v1::GetStepInputsResponse& page) {
  if (page.inputs().empty()) return error{errc::internal, "the node sent none of the step's inputs", {}};
  for (int i = 0; i < page.inputs_size(); ++i) {
    const v1::StepInput& input = page.inputs(i);
    const bool is_complete = i + 1 < page.inputs_size() || page.next_item() == 0;
    if (auto taken = take_input(input, is_complete); !taken) return taken.failure();
    item_ = open_.contains(input.step_name()) ? page.next_item() : 0;
    if (item_ == 0) ++need_;
  }
  return request_or_finish();
}

/// An array's lines may come in several pieces, of which the last has `is_complete`.
result<void> marker_resolver::take_input(const v1::StepInput& input, bool is_complete) {
  const auto found = open_.find(input.step_name());
  if (found == open_.end()) return {};
  if (input.is_array()) {
    if (auto taken = take_item_lines(input.result().payload(), found->second); !taken || !is_complete) return taken;
  }
  step_markers markers = std::move(found->second);
  open_.erase(found);
  if (input.is_array()) return take_items(markers);
  // An array that was skipped has no items, and so gives null like any skipped step.
  markers.of_result.insert(markers.of_result.end(), markers.of_values.begin(), markers.of_values.end());
  for (const auto check : {check_not_omitted, check_stdout}) {
    if (auto checked = check(input.result(), markers.of_result); !checked) return checked;
  }
  if (assignment_.spec().type() == "process") {
    if (auto checked = check_text_for_process(input.result(), markers.of_result); !checked) return checked;
  }
  const marker& first = markers_.front();
  const bool is_whole_payload =
      first.path.empty() && assignment_.marker_offsets(0) == skip_json_space(assignment_.spec().payload(), 0);
  if (is_whole_payload && is_raw_result(input.result())) {
    raw_ = input.result();
    return {};
  }
  return take_parts(json_of_result(input.result()), markers.of_result);
}

result<void> marker_resolver::take_item_lines(std::string_view lines, const step_markers& markers) {
  while (!lines.empty()) {
    const std::string_view line = lines.substr(0, lines.find('\n'));
    lines.remove_prefix(std::min(line.size() + 1, lines.size()));
    const std::string record = markers.of_result.empty() ? std::string{} : "," + std::string{line};
    const std::string value = markers.of_values.empty() ? std::string{} : "," + json_of_item(line);
    if (item_records_.size() + record.size() + item_values_.size() + value.size() > bytes_max_) return too_large();
    item_records_ += record;
    item_values_ += value;
    if (std::string why = output_error_of_item(line, item_count_); !why.empty())
      output_errors_.emplace(item_count_, std::move(why));
    ++item_count_;
  }
  return {};
}

/// Call after an array's last line.
result<void> marker_resolver::take_items(const step_markers& markers) {
  const std::size_t count = std::exchange(item_count_, 0);
  const auto errors = std::exchange(output_errors_, {});
  for (const marker* one : markers.of_values) {
    const auto found = one->path.empty() ? errors.begin() : errors.find(selected_item(*one, count));
    if (found == errors.end()) continue;
    return error{errc::invalid_argument, "the step '" + one->step + "' cannot pass its results: " + found->second,
                 "payload"};
  }
  auto taken = take_parts(as_json_list(std::exchange(item_records_, {})), markers.of_result);
  return taken ? take_parts(as_json_list(std::exchange(item_values_, {})), markers.of_values) : taken;
}

result<void> marker_resolver::take_parts(std::string_view value, const std::vector<const marker*>& markers) {
  return select_parts(value, markers,
                      [this](const marker& target, std::string_view part) { return take_value(target, part); });
}

result<void> marker_resolver::take_value(const marker& target, std::string_view value) {
  bytes_ = bytes_ - target.text.size() + value.size();
  if (bytes_ > bytes_max_) return too_large();
  values_[static_cast<std::size_t>(&target - markers_.data())] = value;
  return {};
}

/// The name of an omitted need is not known, so any marker that is still open may name it.
bool marker_resolver::lacks_need(std::uint32_t index) const {
  const auto listed = static_cast<std::uint32_t>(assignment_.inputs_size());
  if (index < listed) return open_.contains(assignment_.inputs(static_cast<int>(index)).step_name());
  return index - listed < assignment_.inputs_omitted() && !open_.empty();
}

marker_resolver::progress marker_resolver::request_or_finish() {
  while (need_ < static_cast<std::uint32_t>(assignment_.inputs_size()) && !lacks_need(need_)) ++need_;
  if (!lacks_need(need_)) {
    if (auto finished = finish(); !finished) return finished.failure();
    return std::optional<v1::GetStepInputsRequest>{};
  }
  std::uint32_t count = 1;
  while (count < needs_per_page_max && lacks_need(need_ + count)) ++count;
  v1::GetStepInputsRequest request;
  request.set_task_id(assignment_.task_id());
  request.set_attempt(assignment_.attempt());
  request.set_first(need_);
  request.set_first_item(item_);
  request.set_limit(count);
  return std::optional{std::move(request)};
}

result<void> marker_resolver::finish() {
  v1::TaskSpec& spec = *assignment_.mutable_spec();
  const std::string_view stored = spec.payload();
  std::string resolved;
  if (raw_) {
    resolved = std::move(*raw_->mutable_payload());
  } else {
    resolved.reserve(bytes_);
    std::size_t copied = 0;
    for (std::size_t i = 0; i < markers_.size(); ++i) {
      if (values_[i].empty()) continue;
      const auto offset = static_cast<std::size_t>(markers_[i].text.data() - stored.data());
      resolved.append(stored.substr(copied, offset - copied)).append(std::exchange(values_[i], {}));
      copied = offset + markers_[i].text.size();
    }
    resolved += stored.substr(copied);
    if (!check_json(resolved)) {
      return error{errc::invalid_argument,
                   "the payload is nested more than " + std::to_string(json_depth_max) +
                       " levels deep once it has the results of earlier steps",
                   "payload"};
    }
  }
  if (spec.type() == "process") {
    if (auto checked = check_secrets(stored, resolved); !checked) return checked;
  }
  if (raw_) spec.set_content_type(raw_->content_type());
  spec.set_payload(std::move(resolved));
  assignment_.clear_marker_offsets();
  assignment_.set_is_payload_resolved(true);
  return {};
}

error marker_resolver::too_large() const {
  return {errc::resource_exhausted,
          "the payload exceeds " + std::to_string(bytes_max_) +
              " bytes once it has the results of earlier steps; pass large values as files",
          "payload"};
}

}  // namespace hive
