#include "plan_files/argo/work.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>

#include "base/text.hpp"
#include "core/expr/process_template.hpp"
#include "core/expr/strict_shell.hpp"
#include "core/expr/text_template.hpp"
#include "core/validation/limits.hpp"
#include "plan_files/default_limits.hpp"
#include "plan_files/steps/step_reader.hpp"

namespace hive::plan_files {
namespace {

const argo_keys command_keys = {"command", "args", "env", "workingDir", "source", "image"};

std::vector<std::string> read_words(const std::optional<field>& list, const argo_scope& scope,
                                    argo_findings& findings) {
  std::vector<std::string> words;
  for (const field& item : items_of(list)) words.push_back(as_template(read_argo_text(item, scope, findings)));
  return words;
}

/// The value of a variable that stands elsewhere in the cluster; empty if a plan cannot have it.
std::string read_outside(const field& where, argo_findings& findings, v1::PlanDocument& head) {
  const argo_map from{where};
  for (const char* key : {"secretKeyRef", "configMapKeyRef"}) {
    if (const auto reference = from.find(key)) {
      const bool is_secret = std::string_view{key} == "secretKeyRef";
      return "${{ params." + add_outside_parameter(*reference, is_secret, head) + " }}";
    }
  }
  findings.leave_out(where, "only secretKeyRef and configMapKeyRef are supported");
  return {};
}

void read_environment(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanDocument& head,
                      json& payload) {
  for (const field& item : items_of(from.find("env"))) {
    const argo_map variable{item};
    const std::string name = read_text(variable.require("name"));
    if (const auto outside = variable.find("valueFrom")) {
      const std::string value = read_outside(*outside, findings, head);
      if (!value.empty()) payload["env"][name] = value;
    } else {
      const auto value = variable.find("value");
      payload["env"][name] = value ? as_template(read_argo_text(*value, scope, findings)) : std::string{};
    }
  }
}

/// Kubernetes writes the variables of the container into its command: $(NAME), and $$(NAME) for $(NAME).
void expand_variables(json& words, const json& variables) {
  for (json& word : words) {
    std::string text = word.get<std::string>();
    for (const auto& [name, value] : variables.items()) {
      const std::string tag = "$(" + name + ")";
      for (std::size_t at = text.find(tag); at != std::string::npos; at = text.find(tag, at)) {
        const bool is_escaped = at > 0 && text[at - 1] == '$';
        const std::string written = is_escaped ? tag : value.get<std::string>();
        if (is_escaped) --at;
        text.replace(at, tag.size() + (is_escaped ? 1 : 0), written);
        at += written.size();
      }
    }
    word = text;
  }
}

/// A setting that must be known before the plan runs. Nothing, and told, if it is not.
std::optional<std::string> read_constant(const field& where, const argo_scope& scope, argo_findings& findings) {
  const argo_text text = read_argo_text(where, scope, findings);
  if (is_constant(text)) return constant_of(text);
  findings.leave_out(where, "must be a constant; it cannot refer to a parameter or a step");
  return std::nullopt;
}

std::optional<std::int64_t> read_duration(const field& where, const argo_scope& scope, argo_findings& findings) {
  const auto text = read_constant(where, scope, findings);
  if (!text) return std::nullopt;
  const auto duration_ms = parse_argo_duration_ms(*text);
  if (!duration_ms) refuse(where, "must be a duration such as 30, 30s or 1h30m, not '" + *text + "'");
  return duration_ms;
}

std::optional<double> read_factor(const field& where, const argo_scope& scope, argo_findings& findings) {
  const auto text = read_constant(where, scope, findings);
  if (!text) return std::nullopt;
  const double number = parse_number<double>(*text).value_or(-1);
  if (!(number >= 0 && number <= 1e9)) refuse(where, "must be a number, not '" + *text + "'");
  return number;
}

void read_backoff(const field& where, const argo_scope& scope, argo_findings& findings, v1::PlanStepSpec& step) {
  v1::RetryPolicy& retry = *step.mutable_task()->mutable_retry();
  constexpr double permille = 1000;
  constexpr std::int64_t day_ms = 86'400'000;
  const argo_map map{where};
  map.check_keys({"duration", "factor", "cap", "maxDuration"}, findings);
  if (const auto duration = map.find("duration")) {
    const auto first_ms = read_duration(*duration, scope, findings);
    if (first_ms && *first_ms > 0) {
      retry.set_backoff_initial_ms(*first_ms);
      retry.set_backoff_multiplier_permille(static_cast<std::uint32_t>(permille));
      retry.set_backoff_max_ms(std::max(*first_ms, day_ms));
    }
  }
  if (const auto factor = map.find("factor")) {
    const auto number = read_factor(*factor, scope, findings);
    if (number) {
      retry.set_backoff_multiplier_permille(
          static_cast<std::uint32_t>(std::lround(std::clamp(*number, 1.0, 100.0) * permille)));
    }
  }
  if (const auto cap = map.find("cap")) {
    const auto most_ms = read_duration(*cap, scope, findings);
    if (most_ms && *most_ms > 0) retry.set_backoff_max_ms(std::max(*most_ms, retry.backoff_initial_ms()));
  }
  if (const auto longest = map.find("maxDuration")) {
    const auto longest_ms = read_duration(*longest, scope, findings);
    if (longest_ms && *longest_ms > 0) step.set_retry_time_ms(*longest_ms);
  }
}

/// What a process does when it fails. A worker that is lost costs no attempt, so errors of the cluster need none.
void read_retry(const field& where, argo_scope scope, argo_findings& findings, v1::PlanStepSpec& step) {
  const argo_map map{where};
  map.check_keys({"limit", "retryPolicy", "backoff", "expression"}, findings);
  v1::RetryPolicy& retry = *step.mutable_task()->mutable_retry();
  retry.set_max_attempts(limits.attempts_max);  // without a limit until it completes
  if (const auto limit = map.find("limit")) {
    const auto more = read_factor(*limit, scope, findings);
    if (more) retry.set_max_attempts(static_cast<std::uint32_t>(std::min<double>(*more + 1, limits.attempts_max)));
  }
  const auto policy = map.find("retryPolicy");
  const std::string name = policy ? read_text(*policy) : "OnFailure";
  if (name == "OnError" || name == "OnTransientError") retry.set_max_attempts(1);
  if (const auto backoff = map.find("backoff")) read_backoff(*backoff, scope, findings, step);
  if (const auto condition = map.find("expression")) {
    scope.is_after_attempt = true;
    try {
      std::string text = translate_expression(read_text(*condition), scope);
      constexpr std::string_view as_written = "int(string(exit_code))";
      for (std::size_t at = text.find(as_written); at != std::string::npos; at = text.find(as_written)) {
        text.replace(at, as_written.size(), "exit_code");
      }
      step.set_retry_condition(text);
    } catch (const argo_unsupported& problem) {
      findings.leave_out(*condition, problem.why);
    }
  }
}

void read_selector(const field& where, const argo_scope& scope, argo_findings& findings, v1::TaskSpec& task) {
  for (const auto& [name, value] : read_entries(where)) {
    const std::string text = as_template(read_argo_text(value, scope, findings));
    if (name == "kubernetes.io/os" && text == "linux") continue;  // all workers are
    v1::Label& label = *task.add_worker_selector();
    label.set_key(name);
    label.set_value(text);
  }
}

/// A text that cannot be parsed stays as it is, for the rules of plans to refuse.
std::string with_raw_values(const std::string& code) {
  const auto parsed = expr::text_template::parse(code);
  if (!parsed) return code;
  argo_text pieces;
  for (const expr::text_template::part& part : parsed->parts()) {
    append(pieces, literal(part.text));
    for (const expr::expression& embedded : part.embedded)
      append(pieces, expression("raw(" + embedded.to_text() + ")"));
  }
  return as_template(pieces);
}

}  // namespace

std::optional<field> argo_defaults::find(const argo_map& from, const char* key) const {
  if (auto own = from.find(key)) return own;
  if (auto shared = templates.find(key)) return shared;
  const std::string_view name = key;
  return name == "retryStrategy" || name == "nodeSelector" ? spec.find(key) : std::nullopt;
}

std::string add_outside_parameter(const field& reference, bool is_secret, v1::PlanDocument& head) {
  const argo_map map{reference};
  const auto name = map.find("name");
  const std::string source = name ? read_text(*name) : std::string{};
  const std::string key = read_text(map.require("key"));
  std::string made = source + "_" + key;
  std::replace_if(
      made.begin(), made.end(), [](unsigned char letter) { return std::isalnum(letter) == 0; }, '_');
  if (std::isdigit(static_cast<unsigned char>(made.front())) != 0) made.insert(0, "_");
  const auto& known = head.parameters();
  if (std::any_of(known.begin(), known.end(), [&](const auto& one) { return one.name() == made; })) return made;
  v1::PlanParameter& parameter = *head.add_parameters();
  parameter.set_name(made);
  parameter.set_type(v1::PlanParameter::TYPE_STRING);
  parameter.set_is_required(!map.is_set("optional"));
  parameter.set_is_secret(is_secret);
  parameter.set_description("'" + key + "' of the " + (is_secret ? "Secret" : "ConfigMap") + " '" + source + "'");
  return made;
}

bool read_argo_command(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanDocument& head,
                       v1::PlanStepSpec& step) {
  const argo_map command{from.require(from.has("script") ? "script" : "container")};
  command.check_keys(command_keys, findings);
  json payload = json::object();
  const auto source = command.find("source");  // a script without one is run like a container
  std::vector<std::string> words = read_words(command.find("command"), scope, findings);
  const std::vector<std::string> arguments = read_words(command.find("args"), scope, findings);
  if (words.empty() && (!source || !arguments.empty())) {
    findings.leave_out(command.where(), "needs a 'command', because the image's entrypoint is unknown");
    return false;
  }
  words.insert(words.end(), arguments.begin(), arguments.end());
  if (source) {
    const std::string text = as_template(read_argo_text(*source, scope, findings));
    payload["script"] = text;
    if (words.size() > 1 && words.back() == "-c") {
      words.pop_back();  // "sh -c FILE" starts the file as a program, by what its first line names
      if (text.starts_with("#!")) words.clear();
    }
  }
  if (!words.empty()) payload[source ? "interpreter" : "argv"] = words;
  read_environment(command, scope, findings, head, payload);
  if (payload.contains("argv") && payload.contains("env")) expand_variables(payload["argv"], payload["env"]);
  if (const auto folder = command.find("workingDir")) {
    payload["cwd"] = as_template(read_argo_text(*folder, scope, findings));
  }
  step.mutable_task()->set_type(process_type);
  step.mutable_task()->set_payload(payload.dump());
  return true;
}

std::string with_argo_code(const std::string& payload) {
  return expr::with_lax_shell(expr::with_changed_code(payload, with_raw_values));
}

void read_argo_request(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanStepSpec& step) {
  const argo_map request{from.require("http")};
  request.check_keys({"url", "method", "headers", "body", "timeoutSeconds"}, findings);
  const auto text_of = [&](const field& where) { return as_template(read_argo_text(where, scope, findings)); };
  const auto timeout = request.find("timeoutSeconds");
  std::vector<std::string> words{
      "curl",    "--silent",    "--show-error", "--fail",     "--location",
      "--proto", "=http,https", "--globoff",    "--max-time", timeout ? text_of(*timeout) : "30"};
  const auto method = request.find("method");
  const auto body = request.find("body");
  const std::string verb = method ? text_of(*method) : "GET";
  if (verb == "HEAD") findings.leave_out(request.require("method"), "HEAD is not supported");
  if (verb != (body ? "POST" : "GET")) words.insert(words.end(), {"--request", verb});
  if (body) words.insert(words.end(), {"--data-raw", text_of(*body), "--header", "Content-Type:"});
  for (const field& item : items_of(request.find("headers"))) {
    const argo_map header{item};
    header.check_keys({"value"}, findings);
    if (const auto value = header.find("value"))
      words.insert(words.end(), {"--header", read_text(header.require("name")) + ": " + text_of(*value)});
  }
  words.insert(words.end(), {"--url", text_of(request.require("url"))});
  step.mutable_task()->set_type(process_type);
  step.mutable_task()->set_payload(json{{"argv", words}}.dump());
  findings.add_notice(request.where(), "the request is sent with curl, which the workers need");
}

void read_argo_settings(const argo_map& from, const argo_defaults& defaults, const argo_scope& scope,
                        argo_findings& findings, v1::PlanStepSpec& step) {
  v1::TaskSpec& task = *step.mutable_task();
  task.mutable_retry()->set_max_attempts(1);  // Argo's default
  if (const auto priority = defaults.spec.find("priority")) {
    task.set_priority(static_cast<std::int32_t>(read_integer(*priority, INT32_MIN, INT32_MAX)));
  }
  if (const auto retry = defaults.find(from, "retryStrategy")) read_retry(*retry, scope, findings, step);
  for (const char* key : {"activeDeadlineSeconds", "timeout"}) {
    const auto limit = defaults.find(from, key);
    const auto limit_ms = limit ? read_duration(*limit, scope, findings) : std::nullopt;
    if (!limit_ms || *limit_ms == 0) continue;
    const std::int64_t other_ms = task.timeouts().run_ms();
    task.mutable_timeouts()->set_run_ms(other_ms == 0 ? *limit_ms : std::min(*limit_ms, other_ms));
  }
  if (const auto selector = defaults.find(from, "nodeSelector")) read_selector(*selector, scope, findings, task);
}

void read_argo_suspend(const argo_map& from, const argo_scope& scope, argo_findings& findings, v1::PlanStepSpec& step) {
  const auto suspend = from.find("suspend");
  const argo_map map = suspend ? argo_map{*suspend} : argo_map{};
  map.check_keys({"duration"}, findings);
  const auto duration = map.find("duration");
  const std::int64_t duration_ms = duration ? read_duration(*duration, scope, findings).value_or(0) : 0;
  v1::StepWait& wait = *step.mutable_wait();
  const bool has_answer = from.find("outputs").has_value();
  if (duration_ms > 0 && !has_answer) return wait.set_duration_ms(duration_ms);
  wait.set_is_approval(true);
  if (duration_ms == 0) return;
  wait.set_timeout_ms(duration_ms);
  wait.set_on_timeout(v1::ON_LIMIT_COMPLETE);
}

}  // namespace hive::plan_files
