#include "core/scope/step_output.hpp"

#include <optional>
#include <string>
#include <utility>

#include "base/base64.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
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
  return expr::read_json(without_byte_order_mark(text), cost);
}

/// As shells have it: a process that a signal has ended has 128 more than that.
expr::value exit_code_of(const expr::value& outcome) {
  constexpr std::int64_t by_signal = 128;
  const expr::value signal = outcome.member("signal");
  return signal.is_int() ? expr::value{by_signal + signal.as_int()} : outcome.member("exit_code");
}

error truncated_output() {
  return unreadable(
      "was truncated because it is longer than output_bytes_max; raise that limit, or pass the data as a file");
}

error binary_output() { return unreadable("is not UTF-8; encode it as text, or pass the data as a file"); }

error omitted_output() {
  return unreadable("is missing: the sub-plan's outputs are too large or not text; give the sub-plan a `result`");
}

/// A worker stores output as base64 if it is not UTF-8, but also if JSON's escapes would make it longer than that.
result<std::string> decode_process_output(const expr::value& outcome) {
  const expr::value encoded = outcome.member("stdout_base64");
  if (!encoded.is_string())
    return unreadable("is missing: the result has no stdout; only commands may have the task type 'process'");
  std::string letters = encoded.as_string();
  std::erase_if(letters, [](char letter) { return letter == '\n' || letter == '\r'; });  // many encoders wrap lines
  std::optional<std::string> decoded = from_base64(letters);
  if (!decoded) return unreadable("cannot be read: the result's stdout_base64 is not base64");
  return *std::move(decoded);
}

/// The standard output of a process, whose result says more than that. It may not be UTF-8.
result<std::string> read_process_output(const expr::value& outcome) {
  const expr::value is_cut = outcome.member("stdout_truncated");
  if (is_cut.is_bool() && is_cut.as_bool()) return truncated_output();
  const expr::value text = outcome.member("stdout");
  result<std::string> output =
      text.is_string() ? result<std::string>{text.as_string()} : decode_process_output(outcome);
  if (output) drop_newline(*output);
  return output;
}

}  // namespace

step_output read_all_output(const v1::TaskResult& left, std::string_view type, expr::budget& cost) {
  step_output all;
  if (!cost.spend_bytes(left.payload().size())) return all;
  result<std::string> text = left.payload();
  if (type == process_type) {
    if (left.payload().empty()) return all;
    const auto outcome = expr::read_json(left.payload(), cost);
    if (outcome) all.exit_code = exit_code_of(*outcome);
    text = outcome ? read_process_output(*outcome) : unreadable("cannot be read: " + outcome.failure().message);
    all.is_decoded = text && !outcome->member("stdout").is_string();
  }
  if (left.content_type() == omitted_result_type) text = omitted_output();
  all.is_binary = text && !is_utf8(*text);
  if (all.is_binary) text = binary_output();
  if (!text) {
    all.failure = text.failure().message;
    return all;
  }
  // Decoded text has been paid for twice, as base64. A third charge would fail expressions that only read `state`.
  expr::budget prepaid;
  if (auto parsed = read_printed_json(*text, all.is_decoded ? prepaid : cost)) all.json = *std::move(parsed);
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
  if (left.content_type() == omitted_result_type) return omitted_output();
  if (!is_utf8(*output)) return binary_output();
  if (field == "output") return expr::value{*std::move(output)};
  auto parsed = read_printed_json(*output, cost);
  if (!parsed) return unreadable("is not JSON: " + parsed.failure().message);
  return parsed;
}

}  // namespace hive::core
