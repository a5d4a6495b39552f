#include <algorithm>
#include <charconv>
#include <limits>
#include <utility>

#include "base/ids.hpp"
#include "client/calls/call_batchers.hpp"
#include "client/calls/request_caller.hpp"
#include "http_api/requests/extra_routes.hpp"
#include "http_api/requests/problem.hpp"

namespace hive::gateway {
namespace {

constexpr const char* log_type = "text/plain; charset=utf-8";
/// While so much has not been taken by the client, no more is fetched.
constexpr std::size_t log_ahead_bytes_max = 1UL << 20U;
constexpr std::chrono::milliseconds log_pause{200};

std::uint64_t task_of(const api_call& call) {
  const auto id = parse_task_id(call.path.front().second);
  return id ? id->value : 0;
}

/// From and up to (not with) which byte; nothing if the header says nothing that is understood, which RFC 9110 lets
/// pass.
std::optional<std::pair<std::uint64_t, std::uint64_t>> read_range(std::string_view header, std::uint64_t size) {
  constexpr std::string_view unit = "bytes=";
  if (!http::equals_in_any_case(header.substr(0, unit.size()), unit)) return std::nullopt;
  header.remove_prefix(unit.size());
  const auto dash = header.find('-');
  if (dash == std::string_view::npos || header.find(',') != std::string_view::npos) return std::nullopt;
  const auto number = [](std::string_view text) -> std::optional<std::uint64_t> {
    std::uint64_t value = 0;
    const auto [end, code] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (text.empty() || end != text.data() + text.size()) return std::nullopt;
    return code == std::errc{} ? value : std::numeric_limits<std::uint64_t>::max();
  };
  const auto first = number(header.substr(0, dash));
  const auto last = number(header.substr(dash + 1));
  if (dash == 0 && last) return std::pair{size - std::min(*last, size), size};
  if (!first || (!last && dash + 1 < header.size())) return std::nullopt;
  return std::pair{*first, last && *last < size ? *last + 1 : size};
}

/// Whoever made the bytes chose their type: a browser must not run a script among them as one of ours.
void answer_bytes(const api_call& call, std::string bytes, std::string content_type) {
  http::answer answer{
      200,
      std::move(content_type),
      std::move(bytes),
      {{"Accept-Ranges", "bytes"}, {"Content-Security-Policy", "sandbox"}, {"X-Content-Type-Options", "nosniff"}}};
  const std::uint64_t size = answer.body.size();
  if (const auto range = read_range(call.request.header("Range"), size)) {
    const auto [begin, end] = *range;
    if (begin >= end) {
      auto refusal = problem_answer(
          416,
          {errc::invalid_argument, "is outside the content, which has " + std::to_string(size) + " bytes", "Range"});
      refusal.headers.push_back({"Content-Range", "bytes */" + std::to_string(size)});
      return call.exchange->answer(std::move(refusal));
    }
    answer.status = 206;
    answer.body = answer.body.substr(begin, end - begin);
    answer.headers.push_back({"Content-Range", "bytes " + std::to_string(begin) + "-" + std::to_string(end - 1) + "/" +
                                                   std::to_string(size)});
  }
  call.exchange->answer(std::move(answer));
}

std::string type_or_json(const std::string& type) { return type.empty() ? "application/json" : type; }

void answer_payload(const std::shared_ptr<channel>& node, const api_call& call) {
  node->batched().get->add(
      {task_of(call), true, false, false, scoped_caller(call.who)}, [call](const result<v1::GetTaskItem>& got) {
        if (!got) return refuse(call.exchange, got.failure());
        answer_bytes(call, got->task().spec().payload(), type_or_json(got->task().spec().content_type()));
      });
}

void answer_result(const std::shared_ptr<channel>& node, const api_call& call) {
  node->batched().get->add(
      {task_of(call), false, true, false, scoped_caller(call.who)}, [call](const result<v1::GetTaskItem>& got) {
        if (!got) return refuse(call.exchange, got.failure());
        if (!got->task().has_result()) return refuse(call.exchange, {errc::not_found, "the task has no result", {}});
        answer_bytes(call, got->task().result().payload(), type_or_json(got->task().result().content_type()));
      });
}

/// Sends a log piece by piece, no faster than the client takes it.
class log_copy : public std::enable_shared_from_this<log_copy> {
 public:
  log_copy(std::shared_ptr<channel> node, api_call call, const v1::GetTaskLogsRequest& asked, bool is_following)
      : node_(std::move(node)), call_(std::move(call)), is_following_(is_following) {
    if (asked.limit_bytes() > 0) bytes_left_ = asked.limit_bytes();
    request_.set_task_id(task_of(call_));
    request_.set_offset(asked.offset());
    set_request_caller(request_, scoped_caller(call_.who));
  }

  void fetch() {
    if (call_.exchange->waiting_bytes() >= log_ahead_bytes_max) return fetch_later();
    node_->start(
        request_, repeat::always,
        [self = shared_from_this()](const result<v1::GetTaskLogsResponse>& page) { self->on_page(page); },
        call_.timeout);
  }

 private:
  void fetch_later() {
    node_->timers().after(log_pause, [self = shared_from_this()] { self->fetch(); });
  }

  void on_page(const result<v1::GetTaskLogsResponse>& page) {
    if (!page && !is_begun_) return refuse(call_.exchange, page.failure());
    if (!page) return call_.exchange->cut_off({});  // a proper end would make it look whole
    std::string text;
    for (const auto& chunk : page->chunks()) text += chunk.data();
    text.resize(std::min<std::uint64_t>(text.size(), bytes_left_));
    bytes_left_ -= text.size();
    const bool has_more = page->next_offset() > request_.offset();
    request_.set_offset(page->next_offset());
    if (!is_begun_) call_.exchange->begin({200, log_type, {}, {{"Cache-Control", "no-store"}}});
    is_begun_ = true;
    if (!call_.exchange->write(std::move(text))) return;
    if (bytes_left_ == 0 || (!has_more && (page->is_final() || !is_following_))) return call_.exchange->end();
    has_more ? fetch() : fetch_later();
  }

  const std::shared_ptr<channel> node_;
  const api_call call_;
  v1::GetTaskLogsRequest request_;
  const bool is_following_;
  std::uint64_t bytes_left_ = std::numeric_limits<std::uint64_t>::max();
  bool is_begun_ = false;
};

void answer_logs(const api& through, api_call call) {
  if (call.request.header("Accept").find("json") != std::string_view::npos)
    return through.call(*schema::find_operation(*v1::GetTaskLogsRequest::descriptor()), std::move(call));
  const std::string follow = take_field(call.query, "follow");
  if (!follow.empty() && follow != "true" && follow != "false")
    return refuse(call.exchange, {errc::invalid_argument, "must be true or false, got '" + follow + "'", "follow"});
  v1::GetTaskLogsRequest asked;
  if (auto read = set_fields(call.query, asked); !read) return refuse(call.exchange, read.failure());
  std::make_shared<log_copy>(through.node(), std::move(call), asked, follow == "true")->fetch();
}

/// Refuses what is no id before anything is asked.
api::handler of_task(std::function<void(api_call)> answer) {
  return [answer = std::move(answer)](api_call call) {
    const auto id = parse_task_id(call.path.front().second);
    if (!id) return refuse(call.exchange, id.failure());
    answer(std::move(call));
  };
}

}  // namespace

void add_contents(api& to) {
  to.add("GET /tasks/{task_id}/payload",
         of_task([node = to.node()](const api_call& call) { answer_payload(node, call); }), scopes::kept, "GetTasks");
  to.add("GET /tasks/{task_id}/result",
         of_task([node = to.node()](const api_call& call) { answer_result(node, call); }), scopes::kept, "GetTasks");
  to.add("GET /tasks/{task_id}/logs", of_task([&to](api_call call) { answer_logs(to, std::move(call)); }),
         scopes::kept);
}

}  // namespace hive::gateway
