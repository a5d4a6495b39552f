#include "core/scope/step_output.hpp"

#include <string>
#include <utility>

#include "base/edition.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "base/wording.hpp"
#include "core/expr/json.hpp"

namespace hive::core {
namespace {

constexpr std::string_view process_type = "process";

error unreadable(std::string why) { return {errc::invalid_argument, std::move(why), {}}; }

void drop_newline(std::string& text) {
  if (text.ends_with('\n')) text.pop_back();
  if (text.ends_with('\r')) text.pop_back();
}

/// A step often prints a file, which may begin with a byte order mark.
result<expr::value> read_printed_json(std::string_view text, expr::budget& cost) {
  return expr::read_json(has_second_edition() ? without_byte_order_mark(text) : text, cost);
}

/// As shells have it: a process that a signal has ended has 128 more than that.
expr::value exit_code_of(const expr::value& outcome) {
  constexpr std::int64_t by_signal = 128;
  const expr::value signal = outcome.member("signal");
  return signal.is_int() ? expr::value{by_signal + signal.as_int()} : outcome.member("exit_code");
}

/// The standard output of a process, whose result says more than that.
result<std::string> read_process_output(const expr::value& outcome) {
  const expr::value is_cut = outcome.member("stdout_truncated");
  if (is_cut.is_bool() && is_cut.as_bool())
    return unreadable(reworded("was truncated because it is longer than output_bytes_max",
                               "was cut, since it is longer than output_bytes_max"));
  const expr::value text = outcome.member("stdout");
  if (!text.is_string()) return unreadable("is not UTF-8");
  std::string output = text.as_string();
  drop_newline(output);
  return output;
}

}  // namespace

step_output read_all_output(const v1::TaskResult& left, std::string_view type, expr::budget& cost) {
  step_output all;
  if (!cost.spend_bytes(left.payload().size())) return all;
  result<std::string> text = left.payload();
  if (type == process_type) {
    const auto outcome = expr::read_json(left.payload(), cost);
    if (!outcome) return all;
    all.exit_code = exit_code_of(*outcome);
    text = read_process_output(*outcome);
  }
  if (!text || !is_utf8(*text)) return all;
  if (auto parsed = read_printed_json(*text, cost)) all.json = *std::move(parsed);
  all.output = *std::move(text);
  return all;
}

result<expr::value> read_output(const v1::TaskResult& left, std::string_view type, std::string_view field,
                                expr::budget& cost) {
  if (!cost.spend_bytes(left.payload().size())) return expr::out_of_work(cost);
  result<std::string> output = left.payload();
  if (type == process_type) {
    const auto outcome = expr::read_json(left.payload(), cost);
    if (!outcome) return unreadable("cannot be read: " + outcome.failure().message);
    if (field == "exit_code") return exit_code_of(*outcome);
    output = read_process_output(*outcome);
    if (!output) return output.failure();
  }
  if (field == "exit_code") return expr::value{};
  if (left.content_type() == omitted_result_type)
    return unreadable("is missing: the sub-plan's outputs are too large or not text; give the sub-plan a `result`");
  if (!is_utf8(*output)) return unreadable("is not UTF-8");
  if (field == "output") return expr::value{*std::move(output)};
  auto parsed = read_printed_json(*output, cost);
  if (!parsed) return unreadable(reworded("is not JSON: ", "is no JSON: ") + parsed.failure().message);
  return parsed;
}

}  // namespace hive::core
