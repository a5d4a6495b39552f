#include "http_api/requests/sending.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "base/call_keys.hpp"
#include "client/calls/call_identity.hpp"
#include "client/calls/plan_upload.hpp"
#include "client/calls/text_rules.hpp"
#include "client/network/runtime.hpp"

namespace hive::gateway {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using std::chrono::milliseconds;

/// Every node accepts a message of this size. A larger item is sent alone.
constexpr std::size_t part_bytes_max = 1'000'000;
constexpr std::size_t item_overhead_bytes = 8;

/// The idempotency key of an item that has none. Each try of the client's call gets the same one, at any node.
std::string key_for(const v1::CallIdentity& call, int item) {
  return call.id().empty() ? unique_key() : call_key(call.id(), item);
}

/// A repeated request must create once.
void set_keys(v1::CreateTasksRequest& request) {
  for (int i = 0; i < request.specs_size(); ++i) {
    if (request.specs(i).idempotency_key().empty())
      request.mutable_specs(i)->set_idempotency_key(key_for(request.call_identity(), i));
  }
}

/// The node remembers each part of a batch as a call of its own.
void name_part(Message& part, int first_item) {
  const v1::CallIdentity* const whole = find_call_identity(part);
  if (first_item == 0 || whole == nullptr || whole->id().empty()) return;
  v1::CallIdentity identity = *whole;
  identity.mutable_id()->append("/" + std::to_string(first_item));
  set_call_identity(part, identity);
}

/// The same connection with another total timeout.
result<std::shared_ptr<channel>> limited(channel& owner, milliseconds timeout) {
  auto settings = owner.settings();
  settings.total_timeout_ms = timeout.count();
  return channel::open(settings, owner.connection().shared_ptr());
}

void create_plan(const std::shared_ptr<channel>& owner, v1::CreatePlanRequest head, packed_plan plan,
                 milliseconds timeout, response_callback done) {
  if (auto checked = check_texts(head); !checked) return done(checked.failure());
  const auto through = timeout.count() > 0 ? limited(*owner, timeout) : owner;
  if (!through) return done(through.failure());
  plan.head() = std::move(*head.mutable_document());
  head.clear_document();
  if (head.idempotency_key().empty()) head.set_idempotency_key(key_for(head.call_identity(), 0));
  upload_plan(*through, std::move(head), std::move(plan),
              [through, done = std::move(done)](result<v1::CreatePlanResponse> reply) {
                if (!reply) return done(reply.failure());
                done(message_ptr(std::make_unique<v1::CreatePlanResponse>(std::move(*reply))));
              });
}

/// Sends a batch part by part and joins the responses. The callback of the part under way keeps it alive.
class split_batch : public std::enable_shared_from_this<split_batch> {
 public:
  split_batch(std::shared_ptr<channel> node, const schema::operation& what, message_ptr request, milliseconds timeout,
              response_callback done)
      : node_(std::move(node)),
        what_(what),
        list_(*message_item(what)),
        head_(std::move(request)),
        items_(head_->New()),
        deadline_(timeout.count() > 0 ? std::chrono::steady_clock::now() + timeout : node_->total_deadline()),
        done_(std::move(done)) {
    head_->GetReflection()->SwapFields(head_.get(), items_.get(), {&list_});
  }

  void send_next() {
    const auto& reflection = *items_->GetReflection();
    message_ptr part(head_->New());
    part->CopyFrom(*head_);
    name_part(*part, sent_);
    for (std::size_t bytes = 0; sent_ < item_count(); ++sent_) {
      Message& item = *reflection.MutableRepeatedMessage(items_.get(), &list_, sent_);
      const bool is_first = bytes == 0;
      bytes += item.ByteSizeLong() + item_overhead_bytes;
      if (!is_first && bytes > part_bytes_max) break;
      item.GetReflection()->Swap(&item, reflection.AddMessage(part.get(), &list_));
    }
    const auto left = std::chrono::ceil<milliseconds>(deadline_ - std::chrono::steady_clock::now());
    call_operation(node_, what_, std::move(part), std::max(left, milliseconds{1}),
                   [self = shared_from_this()](result<message_ptr> reply) { self->on_reply(std::move(reply)); });
  }

 private:
  [[nodiscard]] int item_count() const { return items_->GetReflection()->FieldSize(*items_, &list_); }

  void on_reply(result<message_ptr> reply) {
    if (!reply) return response_ ? refuse_rest(reply.failure()) : done_(reply.failure());
    if (response_) {
      response_->MergeFrom(**reply);
    } else {
      response_ = std::move(*reply);
    }
    sent_ < item_count() ? send_next() : done_(std::move(response_));
  }

  /// Earlier parts have taken effect, so the failure becomes that of each item without an outcome.
  void refuse_rest(const error& failure) {
    const auto& reflection = *response_->GetReflection();
    const FieldDescriptor* const outcomes = response_->GetDescriptor()->FindFieldByName("items");
    while (reflection.FieldSize(*response_, outcomes) < item_count()) {
      Message* const item = reflection.AddMessage(response_.get(), outcomes);
      const FieldDescriptor* const status = item->GetDescriptor()->FindFieldByName("status");
      item->GetReflection()->MutableMessage(item, status)->CopyFrom(to_status(failure));
    }
    done_(std::move(response_));
  }

  const std::shared_ptr<channel> node_;
  const schema::operation& what_;
  const FieldDescriptor& list_;
  const message_ptr head_;   // the request without its items
  const message_ptr items_;  // the items alone
  const std::chrono::steady_clock::time_point deadline_;
  const response_callback done_;
  int sent_ = 0;
  message_ptr response_;
};

}  // namespace

void send_request(const std::shared_ptr<channel>& node, const schema::operation& what, operation_request request,
                  milliseconds timeout, response_callback done) {
  if (auto* const plan = dynamic_cast<v1::CreatePlanRequest*>(request.message.get()))
    return create_plan(node, std::move(*plan), std::move(*request.steps), timeout, std::move(done));
  if (auto* const create = dynamic_cast<v1::CreateTasksRequest*>(request.message.get())) set_keys(*create);
  if (!request.is_list || request.message->ByteSizeLong() <= part_bytes_max)
    return call_operation(node, what, std::move(request.message), timeout, std::move(done),
                          std::move(request.is_abandoned));
  std::make_shared<split_batch>(node, what, std::move(request.message), timeout, std::move(done))->send_next();
}

}  // namespace hive::gateway
