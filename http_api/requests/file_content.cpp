#include <algorithm>
#include <cctype>
#include <utility>

#include "base/folder_parts.hpp"
#include "base/hex_text.hpp"
#include "base/utf8.hpp"
#include "client/calls/request_caller.hpp"
#include "http_api/requests/extra_routes.hpp"

namespace hive::gateway {
namespace {

/// A piece is larger than what the server lets wait for one client, so it is written in slices.
constexpr std::size_t file_slice_bytes = 1UL << 20U;
constexpr std::chrono::milliseconds file_pause{5};

/// As RFC 8187 encodes a file name.
std::string encoded_name(std::string_view name) {
  std::string text;
  for (const char letter : name) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(letter)) != 0 || letter == '.' || letter == '-';
    text += is_plain ? std::string(1, letter) : "%" + to_hex({&letter, 1});
  }
  return text;
}

/// Sends one file piece by piece, no faster than the client takes it.
class file_copy : public std::enable_shared_from_this<file_copy> {
 public:
  file_copy(std::shared_ptr<channel> node, api_call call, v1::TreeEntry file, std::string name)
      : node_(std::move(node)), call_(std::move(call)), file_(std::move(file)), name_(std::move(name)) {}

  void go_on() {
    while (sent_ < piece_.size()) {
      if (call_.exchange->waiting_bytes() >= file_slice_bytes)  // 0 once the client has gone
        return static_cast<void>(node_->timers().after(file_pause, [self = shared_from_this()] { self->go_on(); }));
      if (!call_.exchange->write(piece_.substr(sent_, file_slice_bytes))) return;
      sent_ += file_slice_bytes;
    }
    if (next_ == file_.pieces_size()) {
      if (next_ == 0) begin();
      return call_.exchange->end();
    }
    v1::GetPieceRequest request;
    request.set_tree(call_.path.front().second);
    request.set_hash(file_.pieces(next_));
    set_request_caller(request, scoped_caller(call_.who));
    node_->start(
        std::move(request), repeat::always,
        [self = shared_from_this()](result<v1::GetPieceResponse> piece) { self->on_piece(std::move(piece)); },
        call_.timeout);
  }

 private:
  /// Whoever made the file chose its content, so a browser must only save it.
  void begin() const {
    call_.exchange->begin({200,
                           "application/octet-stream",
                           {},
                           {{"Content-Disposition", "attachment; filename*=UTF-8''" + encoded_name(name_)},
                            {"Content-Security-Policy", "sandbox"},
                            {"X-Content-Type-Options", "nosniff"}}});
  }

  void on_piece(result<v1::GetPieceResponse> piece) {
    if (!piece && next_ == 0) return refuse(call_.exchange, piece.failure());
    if (!piece) return call_.exchange->cut_off({});  // a proper end would make it look whole
    if (next_++ == 0) begin();
    piece_ = std::move(*piece->mutable_data());
    sent_ = 0;
    go_on();
  }

  const std::shared_ptr<channel> node_;
  const api_call call_;
  const v1::TreeEntry file_;
  const std::string name_;
  int next_ = 0;
  std::string piece_;
  std::size_t sent_ = 0;
};

/// Sends the file at `path` in the tree that the call names.
void send_file(const std::shared_ptr<channel>& node, api_call call, const std::string& path, const std::string& name) {
  v1::GetTreeRequest request;
  request.set_tree(as_utf8(call.path.front().second));
  request.set_accepts_parts(true);
  set_request_caller(request, scoped_caller(call.who));
  const auto timeout = call.timeout;
  node->start(
      std::move(request), repeat::always,
      [node, call = std::move(call), path, name](const result<v1::GetTreeResponse>& tree) {
        if (!tree) return refuse(call.exchange, tree.failure());
        if (!tree->parts().empty()) {
          api_call in_part = call;
          in_part.path.front().second = part_with_file(tree->parts(), path).tree();
          return send_file(node, std::move(in_part), path, name);
        }
        const auto file = std::find_if(tree->entries().begin(), tree->entries().end(), [&](const v1::TreeEntry& one) {
          return one.path() == path && one.kind() == v1::TreeEntry::FILE;
        });
        if (file == tree->entries().end())
          return refuse(call.exchange, {errc::not_found, "the tree has no file '" + as_utf8(path) + "'", "path"});
        std::make_shared<file_copy>(node, call, *file, name)->go_on();
      },
      timeout);
}

void answer_file(const std::shared_ptr<channel>& node, api_call call) {
  const std::string path = take_field(call.query, "path");
  std::string name = take_field(call.query, "name");
  v1::GetTreeRequest rest;
  if (auto read = set_fields(call.query, rest); !read) return refuse(call.exchange, read.failure());
  if (name.empty()) name = path.empty() ? as_utf8(call.path.front().second) : path.substr(path.rfind('/') + 1);
  send_file(node, std::move(call), path, name);
}

}  // namespace

void add_file_content(api& to) {
  to.add(
      "GET /files/{tree}/content", [node = to.node()](api_call call) { answer_file(node, std::move(call)); },
      scopes::kept, "GetPiece");
}

}  // namespace hive::gateway
