#include "http_api/requests/conditions.hpp"

#include <functional>
#include <string>

#include <google/protobuf/descriptor.h>

#include "hive/v1/api.pb.h"

namespace hive::gateway {
namespace {

using google::protobuf::Message;

constexpr const char* revision_name = "expected_revision";

/// Empty: it has none.
std::string revision_of(const Message& thing) {
  if (const auto* const task = dynamic_cast<const v1::Task*>(&thing)) return task->revision();
  if (const auto* const plan = dynamic_cast<const v1::GetPlanStatusResponse*>(&thing)) return plan->plan().revision();
  if (const auto* const worker = dynamic_cast<const v1::GetWorkerResponse*>(&thing)) return worker->worker().revision();
  return {};
}

}  // namespace

result<void> add_condition(const http::request& request, Message& target) {
  const std::string_view wanted = request.header("If-Match");
  if (wanted.empty() || wanted == "*") return {};
  const auto* const field = target.GetDescriptor()->FindFieldByName(revision_name);
  if (field == nullptr) return error{errc::invalid_argument, "is not supported for this request", "If-Match"};
  const bool is_quoted = wanted.size() > 2 && wanted.starts_with('"') && wanted.find('"', 1) == wanted.size() - 1 &&
                         wanted[1] != '-';  // before it stands the revision
  if (!is_quoted)
    return error{errc::invalid_argument, "must be an ETag from a response, including its quotation marks", "If-Match"};
  const std::string_view tag = wanted.substr(1, wanted.size() - 2);
  if (target.GetReflection()->GetString(target, field).empty())
    target.GetReflection()->SetString(&target, field, std::string(tag.substr(0, tag.find('-'))));
  return {};
}

bool has_tag(const schema::operation& what) {
  return what.request == v1::GetTasksRequest::descriptor() || what.request == v1::GetPlanStatusRequest::descriptor() ||
         what.request == v1::GetWorkerRequest::descriptor();
}

void set_tag(http::answer& answer, const Message& thing, std::string_view if_none_match) {
  const std::string revision = revision_of(thing);
  if (!revision.empty()) set_tag_of_body(answer, revision, if_none_match);
}

void set_tag_of_body(http::answer& answer, const std::string& prefix, std::string_view if_none_match) {
  const std::string tag = '"' + prefix + '-' + std::to_string(std::hash<std::string>{}(answer.body)) + '"';
  if (if_none_match == "*" || if_none_match.find(tag) != std::string_view::npos) answer = {304, {}, {}, {}};
  answer.headers.push_back({"ETag", tag});
}

}  // namespace hive::gateway
