#include "http_api/requests/plan_file_body.hpp"

#include <string>
#include <utility>

#include "base/json_scanner.hpp"
#include "base/text_file.hpp"
#include "base/utf8.hpp"
#include "hive/v1/definition.pb.h"
#include "http_api/requests/query.hpp"

namespace hive::gateway {

result<void> wrap_plan_file(const schema::operation& what, api_call& call) {
  const bool is_submission = what.request == v1::SubmitPlanFileRequest::descriptor();
  if (!is_submission && what.request != v1::DefinePlanRequest::descriptor()) return {};
  if (call.request.header("Content-Type").find("yaml") == std::string_view::npos) return {};
  const auto text = decode_text_file(std::move(call.request.body));
  if (!text) return error{errc::invalid_argument, "the plan file " + text.failure().message, "file.text"};
  if (!is_utf8(*text)) return error{errc::invalid_argument, "the plan file must be UTF-8 text", "file.text"};
  const std::string name = is_submission ? take_field(call.query, "name") : std::string{};
  const std::string arguments = is_submission ? take_field(call.query, "arguments") : std::string{};
  if (!is_utf8(name)) return error{errc::invalid_argument, "must be UTF-8 text", "name"};
  if (!arguments.empty() && !check_json(arguments))
    return error{errc::invalid_argument, "must be a JSON object", "arguments"};
  std::string body = arguments.empty() ? "{" : R"({"arguments":)" + arguments + ",";
  body += R"("file":{"name":)";
  append_json_string(name, body);
  body += R"(,"text":)";
  append_json_string(*text, body);
  call.request.body = body + "}}";
  return {};
}

}  // namespace hive::gateway
