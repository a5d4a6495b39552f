#include <memory>
#include <mutex>

#include <nlohmann/json.hpp>

#include "http_api/openapi/openapi.hpp"
#include "http_api/openapi/page_files.hpp"
#include "http_api/openapi/portable_document.hpp"
#include "http_api/requests/extra_routes.hpp"

namespace hive::gateway {
namespace {

/// Nothing from elsewhere, and nothing that is not in one of our files.
constexpr const char* page_policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; frame-ancestors 'none'";

api::handler file_answer(std::string content_type, std::string text) {
  return [content_type = std::move(content_type), text = std::move(text)](const api_call& call) {
    call.exchange->answer(
        {200, content_type, text, {{"Content-Security-Policy", page_policy}, {"X-Content-Type-Options", "nosniff"}}});
  };
}

/// Builds the document at its first request, so that a node starts without that work.
api::handler document_answer(const json_pool_ptr& pool, const std::string& version, const std::string& prefix,
                             bool is_portable) {
  struct lazy_document {
    std::once_flag once;
    api::handler answer;
  };
  const auto answer = [version, prefix, is_portable,
                       document = std::make_shared<lazy_document>()](const api_call& call) {
    std::call_once(document->once, [&] {
      auto description = describe_api(version);
      description["servers"][0]["url"] = prefix + "/api/v1";
      if (is_portable) description = portable_document(std::move(description));
      document->answer = file_answer("application/json", description.dump() + "\n");
    });
    document->answer(call);
  };
  return [pool, answer](const api_call& call) {
    pool->run(json_pool::medium_bytes_max, call.exchange, json_pool::when_full::refuse,
              [answer, call] { answer(call); });
  };
}

/// Who is served at all may do this.
constexpr std::string_view everybody = "Ping";

}  // namespace

void add_documents(api& to, const std::string& version, const std::string& prefix) {
  to.add("GET /openapi.json", document_answer(to.pool(), version, prefix, false), scopes::kept, everybody);
  to.add("GET /openapi-portable.json", document_answer(to.pool(), version, prefix, true), scopes::kept, everybody);
  to.add("GET /", file_answer("text/html; charset=utf-8", std::string(page_html)), scopes::kept, everybody);
  to.add("GET /page.css", file_answer("text/css; charset=utf-8", std::string(page_css)), scopes::kept, everybody);
  to.add("GET /page.js", file_answer("text/javascript; charset=utf-8", std::string(page_js)), scopes::kept, everybody);
}

}  // namespace hive::gateway
